"""Follows one story in the engines that the other tests of the UI do not use."""

from collections.abc import Iterator
from pathlib import Path

import pytest

import engines
from page import ENTER, Page
from server import Server, serving


@pytest.fixture(scope="module")
def server() -> Iterator[Server]:
    with serving() as running:
        running.send_request()
        yield running


@pytest.fixture(params=[engines.firefox, engines.webkit])
def page(request: pytest.FixtureRequest, tmp_path: Path) -> Iterator[Page]:
    with request.param(tmp_path) as driver:
        opened = Page(driver)
        yield opened
        # pytest shows it only after a failure.
        print(f"the story ended at {opened.address()}")


def test_a_search_leads_from_the_overview_to_a_journey(server: Server, page: Page) -> None:
    # The links of the rows are there, and must not cover the rest of the page.
    page.open(server.url)
    page.see("billing", within="table")
    page.click("Explore", within="nav")
    page.arrive_at("/explore?")

    page.click("Records", within="[role=tablist]")
    page.see("reserve stock", within="[role=table]")
    page.press(f"/declined{ENTER}")
    page.arrive_at("q=declined")
    page.see("1 record")

    page.click("card", within="[role=table]")
    page.click("Open journey")
    page.see("reserve stock", within="[role=treegrid]")

    # A label takes no focus, and the menu must stay open until its click has arrived.
    page.click("Options")
    page.click("Adjust clock skew")
    page.arrive_at("corrected=true")
