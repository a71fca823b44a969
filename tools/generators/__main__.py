from tools.generators import ROOT
from tools.generators.files import FILES

for name, text in FILES.items():
    (ROOT / name).write_text(text())
