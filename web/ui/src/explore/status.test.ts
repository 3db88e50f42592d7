import { expect, it } from "vitest";
import type { Facet } from "../api";
import { withCode, withCodes } from "./status";

function facet(counts: Record<string, number>, other = 0): Facet {
  const values = Object.entries(counts).map(([value, count]) => ({ value, count }));
  return { name: "status", values, other, exact: true };
}

it("adds the codes of spans to those of logs", () => {
  const status = facet({ 200: 9, 500: 3, unset: 7, error: 2 });
  const spans = facet({ 200: 5, 500: 2 });
  expect(withCodes(status, spans)).toEqual(facet({ 200: 14, 500: 5, error: 2 }));
  expect(withCodes(facet({ 200: 9 }, 1), spans).exact).toBe(false);
});

it("shows the code of a request, and a word only without one", () => {
  const shown = (fields: Record<string, string | number>) => withCode({ fields }).fields.status;
  expect(shown({ status: 502, status_code: 500 })).toBe(502);
  expect(shown({ status: "unset", status_code: 200 })).toBe(200);
  expect(shown({ status: "error" })).toBe("error");
  expect(shown({ status: "unset" })).toBeNull();
});
