"""Finds the packages, and the programs that their tests need."""

import os
import shutil
from pathlib import Path

import pytest


def require(*names: str) -> str:
    """Find one of these programs, or skip the test."""
    for name in names:
        if path := shutil.which(name):
            return path
    pytest.skip(f"{names[0]} is not installed")


def package(suffix: str) -> Path:
    """Find a package through SHA256SUMS, because the folder may hold older ones too."""
    dist = Path(os.environ["DIST"])
    (name,) = (word for word in (dist / "SHA256SUMS").read_text().split() if word.endswith(suffix))
    return dist / name
