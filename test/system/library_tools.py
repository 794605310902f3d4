"""Loads the build's libcairn and the tree's Python package."""
# The harness has no annotations.
# mypy: allow-untyped-calls
import ctypes
import os
import sys

from harness import BUILD, SANITIZED, skip

ROOT = os.path.abspath(os.path.join(os.path.dirname(__file__), "../.."))
LIBRARY_DIR = f"{BUILD}/client/api"
PYTHON_DIR = f"{ROOT}/client/api/python"
ENVIRONMENT = {**os.environ, "LD_LIBRARY_PATH": LIBRARY_DIR, "PYTHONPATH": PYTHON_DIR}

if SANITIZED:
    skip("Python cannot load a sanitized library")
libcairn = ctypes.CDLL(f"{LIBRARY_DIR}/libcairn.so.0")  # the package then finds it by its name
sys.path.insert(0, PYTHON_DIR)

import cairn  # noqa: E402

__all__ = ["ENVIRONMENT", "LIBRARY_DIR", "PYTHON_DIR", "ROOT", "cairn", "libcairn"]
