import { expect, it } from "vitest";
import { withCode } from "./status";

it("shows the code of a request, and a word only without one", () => {
  const shown = (fields: Record<string, string | number>) => withCode({ fields }).fields.status;
  expect(shown({ status: 502, status_code: 500 })).toBe(502);
  expect(shown({ status: "unset", status_code: 200 })).toBe(200);
  expect(shown({ status: "error" })).toBe("error");
  expect(shown({ status: "unset" })).toBeNull();
});
