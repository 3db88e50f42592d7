import { expect, test } from "vitest";
import { headlineOf } from "./headline";

/** Makes a field with one value, which all selected records with that field have. */
function field(name: string, selected: number, baseline = 0) {
  const totals = { selected_total: selected, baseline_total: 100 };
  const values = [{ value: "x", selected, baseline, score: 0.4, ...totals }];
  return { field: name, score: 0.4, values };
}

const TOTALS = { selected_total: 60, baseline_total: 400, skipped: [] };
const BY_STATUS = [{ field: "status", reason: "the query filters by it" }];

test("shares are of all records, also of those without the field", () => {
  const headline = headlineOf({ ...TOTALS, fields: [field("model", 24, 40)] });
  expect(headline).toEqual({ field: "model", values: ["x"], selected: 0.4, baseline: 0.1 });
});

test("the status code of failures is no headline, but that of slow requests is", () => {
  const fields = [field("http.status_code", 60), field("error.type", 60), field("version", 50)];
  expect(headlineOf({ ...TOTALS, fields, skipped: BY_STATUS })?.field).toBe("version");
  expect(headlineOf({ ...TOTALS, fields })?.field).toBe("http.status_code");
});

test("what holds for most selected records comes first", () => {
  const fields = [field("size", 10), field("version", 50)];
  expect(headlineOf({ ...TOTALS, fields })?.field).toBe("version");
});

test("a value with a larger share of the others is no headline", () => {
  expect(headlineOf({ ...TOTALS, fields: [field("size", 3, 40)] })).toBeUndefined();
});
