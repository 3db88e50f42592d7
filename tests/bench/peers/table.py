"""Measures CPU time, compares answers, and prints the rows of a table."""

from collections.abc import Callable

from engines import Engine, Rows


def cpu_of(engine: Engine, work: Callable[[], object]) -> float:
    before = engine.cpu()
    work()
    return engine.cpu() - before


def values(rows: Rows, column: int) -> list[str]:
    return sorted(str(row[column]).removesuffix(".0") for row in rows if row[column])


def print_row(name: str, figures: list[float]) -> None:
    ratios = [f"{figures[0] / other:.2f}" for other in figures[1:]]
    print("|", " | ".join([name, *(f"{figure:.1f}" for figure in figures), *ratios]), "|")
