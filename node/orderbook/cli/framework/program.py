"""Build a command line program from functions, one for each command.

``orderbook`` and ``kubectl orderbook`` are both built here, so help, errors and values look the same in both. Help and
errors are plain text, as in kubectl and psql: an error is one line on standard error that a script can search.

Numbers and paths are parsed by ``protocol.strict``. Typer accepts ``1_0`` as 10, ``nan`` as a number of seconds, and
an empty path as the current directory.
"""

from __future__ import annotations

import gc
import inspect
import platform
import re
import shutil
import sys
from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import contextmanager
from functools import partial
from pathlib import Path
from typing import Annotated, Any, NamedTuple, get_args, get_origin

import typer
from pydantic_core import PydanticCustomError
from typer.core import TyperCommand, TyperGroup
from typer.models import ArgumentInfo

from orderbook.protocol.strict import decimal, path, whole_number

WIDTH = 100  # of help texts, at most
_PLACEHOLDERS = {int: "N", float: "SECONDS", Path: "FILE", str: "TEXT"}


class Subcommands(NamedTuple):
    """A command that consists of further ones, named after their functions.

    With ``has_default``, the first one runs if the arguments name none.
    """

    help: str
    functions: Sequence[Callable[..., Any]]
    has_default: bool = True


class Command(NamedTuple):
    """``heading`` is the part of the program's help that lists the command."""

    heading: str
    name: str
    load: Callable[[], Callable[..., Any] | Subcommands]


@contextmanager
def importing() -> Iterator[None]:
    """Pause the garbage collector, which otherwise takes a quarter of the time of large imports and finds nothing."""
    gc.disable()
    try:
        yield
    finally:
        gc.freeze()
        gc.enable()


def build(program: str, help: str, commands: Iterable[Command], **options: Any) -> typer.Typer:
    """Return the program. Only ``commands`` are loaded, and ``options`` are passed to typer."""
    app = typer.Typer(
        name=program,
        help=help,
        cls=_Program,
        no_args_is_help=True,
        rich_markup_mode=None,
        pretty_exceptions_enable=False,
        context_settings={"help_option_names": ["-h", "--help"], "max_content_width": WIDTH},
        **options,
    )
    app.callback()(_program_options)
    for command in commands:
        loaded = command.load()
        if isinstance(loaded, Subcommands):
            group = typer.Typer(
                cls=_WithDefault if loaded.has_default else _Program,
                help=_help_text(loaded.help),
                no_args_is_help=not loaded.has_default,
                subcommand_metavar="[COMMAND] [ARGS]..." if loaded.has_default else None,
            )
            for function in loaded.functions:
                _add(group, function.__name__.rstrip("_").replace("_", "-"), function, None)
            app.add_typer(group, name=command.name, rich_help_panel=command.heading)
        else:
            _add(app, command.name, loaded, command.heading)
    return app


def _print_version(wanted: bool) -> None:
    if wanted:
        from orderbook.book import FORM  # most commands start faster without these
        from orderbook.installation import INTERPRETED, program_version

        typer.echo(f"orderbook {program_version()}, {FORM} engine, Python {platform.python_version()}")
        if FORM == "interpreted":
            typer.echo(f"note: {INTERPRETED}", err=True)
        raise typer.Exit


def _program_options(
    version: Annotated[
        bool, typer.Option("--version", callback=_print_version, is_eager=True, help="Show the version and exit.")
    ] = False,
) -> None:
    pass


def _add(app: typer.Typer, name: str, function: Callable[..., Any], heading: str | None) -> None:
    help = _help_text(function.__doc__ or "")
    app.command(name, cls=_Command, help=help, rich_help_panel=heading)(with_strict_values(function))


def _help_text(docstring: str) -> str:
    """Format a docstring. The character ``\\b`` keeps typer from wrapping an example, so that it can be copied."""
    return re.sub(r"^Example:", "\b\nExample:", inspect.cleandoc(docstring), flags=re.MULTILINE)


class _Program(TyperGroup):
    """Lists the commands under their headings. As in git and kubectl, ``help`` and ``version`` are commands too."""

    def parse_args(self, ctx: Any, args: list[str]) -> list[str]:
        if args[:1] == ["help"]:
            args = [*(word for word in args if word != "help"), "--help"]
        elif args[:1] == ["version"] and ctx.parent is None:
            args = ["--version"]
        return super().parse_args(ctx, args)

    def format_commands(self, ctx: Any, formatter: Any) -> None:
        width = max(map(len, self.commands))
        sections: dict[str, list[tuple[str, str]]] = {}
        for name, command in self.commands.items():
            row = (name.ljust(width), command.get_short_help_str(WIDTH))
            sections.setdefault(getattr(command, "rich_help_panel", None) or "Commands", []).append(row)
        for heading, rows in sections.items():
            with formatter.section(heading):
                formatter.write_dl(rows)


class _WithDefault(_Program):
    """Runs its first command if the arguments name none."""

    def parse_args(self, ctx: Any, args: list[str]) -> list[str]:
        is_unnamed = not args or (args[0].startswith("-") and args[0] not in ctx.help_option_names)
        if is_unnamed and not ctx.resilient_parsing:  # shell completion must still offer the commands
            args = [next(iter(self.commands)), *args]
        return super().parse_args(ctx, args)


class _Command(TyperCommand):
    def collect_usage_pieces(self, ctx: Any) -> list[str]:
        """Write ``SIDE PAIR``, as other programs do, where typer writes ``{SIDE} {PAIR}``."""
        return [piece.replace("{", "").replace("}", "") for piece in super().collect_usage_pieces(ctx)]

    def format_options(self, ctx: Any, formatter: Any) -> None:
        """List arguments and options. The type of an argument is shown only if it is a choice."""
        for heading, kind in (("Arguments", "argument"), ("Options", "option")):
            records = [
                parameter.get_help_record(ctx)
                for parameter in self.get_params(ctx)
                if parameter.param_type_name == kind
            ]
            rows = [(re.sub(r" <[\w\[\]]+>$", "", record[0]), record[1]) for record in records if record is not None]
            if rows:
                with formatter.section(heading):
                    formatter.write_dl(rows)


def option_parser(parse: Callable[[Any], Any]) -> Callable[[Any], Any]:
    """Adapt ``parse`` to an option's ``parser``, so that the message of its ValueError is printed unchanged."""

    def parsed(given: Any) -> Any:
        try:
            return parse(given)
        except ValueError as error:
            raise PydanticCustomError("value", "{problem}", {"problem": str(error)}) from error

    return parsed


def own_name() -> str:
    """Return how the user can call ``orderbook``. After ``make demo``, it is not in PATH."""
    return "orderbook" if sys.argv[0].endswith(".py") or shutil.which("orderbook") == sys.argv[0] else sys.argv[0]


def check_pattern(option: str, pattern: str, *values: str | None) -> None:
    """Raise typer.BadParameter if a value that is given doesn't match one of ``protocol.patterns``."""
    from orderbook.protocol.patterns import MEANINGS  # most commands start faster without the book

    for value in values:
        if value is not None and not re.fullmatch(pattern, value):
            raise typer.BadParameter(f"{option}: {MEANINGS[pattern]}, not {value!r}")


def with_strict_values(command: Callable[..., Any]) -> Callable[..., Any]:
    """Make ``command`` parse its number and path parameters with ``orderbook.protocol.strict``, and return it."""
    signed = inspect.unwrap(command, stop=lambda one: hasattr(one, "__signature__"))  # as inspect.signature does
    parameters = inspect.signature(signed, eval_str=True).parameters  # on Python 3.14, a wrapper can lack annotations
    annotations = {name: parameter.annotation for name, parameter in parameters.items()}
    signed.__annotations__ = annotations  # typer would otherwise evaluate the text again and get other objects
    for name, annotation in annotations.items():
        if get_origin(annotation) is Annotated:
            kind, option, *_ = get_args(annotation)
            _set_placeholder(name, kind, option)
            if option.parser is None:  # several commands share some options
                _set_parser(kind, option)
    return command


def _set_placeholder(name: str, kind: Any, option: Any) -> None:
    if isinstance(option, ArgumentInfo):
        option.metavar = option.metavar or name.upper()
    else:
        known = (_PLACEHOLDERS[one] for one in (kind, *get_args(kind)) if one in _PLACEHOLDERS)
        option.metavar = option.metavar or next(known, None)


def _set_parser(kind: Any, option: Any) -> None:
    kinds = {kind, *get_args(kind)}
    for number in {int, float} & kinds:
        option.parser = option_parser(partial(_number, number, option.min, option.max))
        if option.max is None:
            option.min = None  # it would be shown as x>=0
    if Path in kinds and not option.exists:
        option.parser = option_parser(lambda given: path(str(given)))


def _number(kind: type[int] | type[float], low: float | None, high: float | None, given: Any) -> int | float:
    """Parse a number and check its range. Defaults arrive as numbers and are not checked. Raises ValueError."""
    if not isinstance(given, str):
        return kind(given)
    value = whole_number(given) if kind is int else float(decimal(given))
    if (low is not None and value < low) or (high is not None and value > high):
        allowed = f"{low} or more" if high is None else f"{low} to {high}"
        raise ValueError(f"{allowed} is allowed, not {given}")
    return value
