import { expect, test } from "vitest";
import { headlineOf } from "./headline";

/** Makes a field with one value, which all selected records with that field have. */
function field(name: string, selected: number, baseline = 0) {
  const totals = { selected_total: selected, baseline_total: 100 };
  const values = [{ value: "x", selected, baseline, score: 0.4, ...totals }];
  return { field: name, score: 0.4, values, is_outcome: false };
}

const TOTALS = { selected_total: 60, baseline_total: 400 };

test("shares are of all records, also of those without the field", () => {
  const headline = headlineOf({ ...TOTALS, fields: [field("model", 24, 40)] });
  expect(headline).toEqual({ field: "model", values: ["x"], selected: 0.4, baseline: 0.1 });
});

test("a field is no headline if the server calls it an outcome", () => {
  const status = field("http.status_code", 60);
  const version = field("version", 50);
  const outcome = { ...status, is_outcome: true };
  expect(headlineOf({ ...TOTALS, fields: [outcome, version] })?.field).toBe("version");
  expect(headlineOf({ ...TOTALS, fields: [status, version] })?.field).toBe("http.status_code");
});

test("what holds for most selected records comes first", () => {
  const fields = [field("size", 10), field("version", 50)];
  expect(headlineOf({ ...TOTALS, fields })?.field).toBe("version");
});

test("a value with a larger share of the others is no headline", () => {
  expect(headlineOf({ ...TOTALS, fields: [field("size", 3, 40)] })).toBeUndefined();
});
