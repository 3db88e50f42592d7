"""Checks that the comparison and the search for gaps report what they must."""

from __future__ import annotations

import json
import unittest
from dataclasses import replace

import tomllib

from answers import Json, masked, parse
from differences import Correction, Report
from gaps import gaps, routes

COUNT = {"status": 200, "body": {"count": 1, "unit": None}}
RECOUNT = {"status": 200, "body": {"count": 2, "unit": None}}
CORRECTION = Correction("release", "case", "body.count", "2", "it missed a record")


def failures(recorded: Json, found: Json, *corrections: Correction) -> str:
    report = Report("release", list(corrections))
    report.compare("case", recorded, found, "folder")
    report.check_unused(["folder"])
    return "\n".join(report.failures)


class Comparison(unittest.TestCase):
    def test_a_new_field_passes(self) -> None:
        assert not failures(COUNT, {"status": 200, "body": {"count": 1, "unit": None, "new": 0}})

    def test_a_missing_field_fails_even_if_it_was_null(self) -> None:
        assert "body.unit" in failures(COUNT, {"status": 200, "body": {"count": 1}})

    def test_a_changed_type_fails(self) -> None:
        for count in ("1", 1.0, True, [1], None):
            found = {"status": 200, "body": {"count": count, "unit": None}}
            assert "body.count" in failures(COUNT, found), count

    def test_a_value_that_varies_keeps_its_type(self) -> None:
        recorded = masked({"took": 3}, ["took"])
        assert not failures(recorded, masked({"took": 4}, ["took"]))
        assert failures(recorded, masked({"took": "4"}, ["took"]))

    def test_a_changed_exit_code_or_status_fails(self) -> None:
        assert failures({"exit": 1}, {"exit": 0})
        assert failures(COUNT, COUNT | {"status": 206})

    def test_other_records_or_another_order_fail(self) -> None:
        for records in (["a"], ["a", "b", "c"], ["a", "c"], ["b", "a"]):
            assert failures({"body": ["a", "b"]}, {"body": records}), records

    def test_a_new_csv_column_passes_only_at_the_end(self) -> None:
        recorded = parse("csv", b"a,b\n1,2\n")
        assert not failures(recorded, parse("csv", b"a,b,c\n1,2,3\n"))
        assert failures(recorded, parse("csv", b"a,c,b\n1,3,2\n"))


class Corrections(unittest.TestCase):
    def test_a_correction_allows_only_its_value(self) -> None:
        assert not failures(COUNT, RECOUNT, CORRECTION)
        assert failures(COUNT, RECOUNT, replace(CORRECTION, value="3"))
        assert failures(COUNT, RECOUNT, replace(CORRECTION, release="other"))
        assert failures(COUNT, RECOUNT, replace(CORRECTION, scenarios=["fresh"]))

    def test_a_stale_or_repeated_correction_fails(self) -> None:
        stale = "matches no difference"
        assert stale in failures(COUNT, COUNT, CORRECTION)
        assert stale in failures(COUNT, COUNT, replace(CORRECTION, case="x", scenarios=["folder"]))
        assert stale in failures(COUNT, RECOUNT, CORRECTION, replace(CORRECTION))

    def test_the_printed_entry_passes_once_it_has_a_reason(self) -> None:
        for found in (RECOUNT, {"status": 400, "body": json.dumps('it\'s "é"\n')}):
            text = failures(COUNT, found)
            [entry] = tomllib.loads(text[text.index("[[corrected]]") :])["corrected"]
            assert "has no reason" in failures(COUNT, found, Correction(**entry))
            assert not failures(COUNT, found, Correction(**entry | {"reason": "it was wrong"}))


class Gaps(unittest.TestCase):
    def test_a_longer_route_or_another_method_covers_no_route(self) -> None:
        lines = ["GET /api/v1/journey/a/skeleton", "GET /api/v1/session?a=b"]
        found = [text.partition(" has no")[0] for text in gaps({"routes": routes()}, lines)]
        assert {"GET /api/v1/journey/{id}", "POST /api/v1/session"} <= set(found)
        assert not {"GET /api/v1/journey/{id}/skeleton", "GET /api/v1/session"} & set(found)

    def test_an_empty_list_of_features_fails(self) -> None:
        assert list(gaps({"steps": {}}, ["find a"]))


if __name__ == "__main__":
    unittest.main()
