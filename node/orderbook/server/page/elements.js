// Functions to create and update the elements of the page. Elements are created once, and written only when they change.

const SVG = "http://www.w3.org/2000/svg";
const DATE = new Intl.DateTimeFormat("en-GB", { day: "numeric", month: "short", year: "numeric" });

export const byId = (id) => document.getElementById(id);

export function element(name, attributes = {}, ...children) {
  return fill(document.createElement(name), attributes, children);
}

export function svg(name, attributes = {}, ...children) {
  return fill(document.createElementNS(SVG, name), attributes, children);
}

function fill(made, attributes, children) {
  for (const [key, value] of Object.entries(attributes)) made.setAttribute(key, value);
  made.append(...children);
  return made;
}

export function write(node, text) {
  if (node.textContent !== text) node.textContent = text;
}

export function mark(node, key, value) {
  if (node.dataset[key] !== value) node.dataset[key] = value;
}

/** The rows of a table's body. `make()` creates a row when it is needed, and `show(row, item)` fills it. */
export class Rows {
  constructor(body, make, show) {
    Object.assign(this, { body, make, show, rows: [] });
  }

  draw(items) {
    while (this.rows.length < items.length) {
      const row = this.make();
      this.rows.push(row);
      this.body.append(row.node);
    }
    this.rows.forEach((row, place) => {
      row.node.hidden = place >= items.length;
      if (place < items.length) this.show(row, items[place]);
    });
  }
}

/** Return a row with a cell for each of `names`. The cells are properties of the row. */
export function cells(names) {
  const row = { node: element("tr") };
  for (const name of names) {
    row[name] = element("td", { class: name });
    row.node.append(row[name]);
  }
  return row;
}

/** Return a row for a table whose column headers have the cells' names as classes. A phone shows the header in each cell. */
export function labelledCells(table) {
  const headers = [...table.tHead.rows[0].cells];
  const row = cells(headers.map(({ className }) => className));
  for (const { className, textContent } of headers) row[className].dataset.label = textContent;
  return row;
}

/** Write each of `texts` into the cell with its name, if the row has one. */
export function writeCells(row, texts) {
  for (const [name, text] of Object.entries(texts)) if (name in row) write(row[name], text);
}

export const clock = (time) =>
  [time.getHours(), time.getMinutes(), time.getSeconds()].map((part) => String(part).padStart(2, "0")).join(":");

/** Return a time in ms since 1970 as local time, with the date unless it is today. */
export function moment(ms) {
  const time = new Date(ms);
  const isToday = time.toDateString() === new Date().toDateString();
  return isToday ? clock(time) : `${DATE.format(time)} ${clock(time)}`;
}
