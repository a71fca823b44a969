"""The rules that ``controller.plan`` combines: pure functions from an ``observation`` to ``actions``, by concern."""
