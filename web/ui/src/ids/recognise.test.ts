import { describe, expect, it } from "vitest";
import { beginningOfId, shortenId } from "./recognise";

const TRACE = "4bf92f3577b34da6a3ce929d0e0e4736";

it("shortens in the middle", () => {
  expect(shortenId(TRACE)).toBe("4bf92f35…4736");
  expect(shortenId("req-000001")).toBe("req-000001");
});

describe("the beginning of an id", () => {
  it.each([
    "98e252f4",
    "52564866",
    "52564866-",
    "98E252F4-9f78",
    "98e252f4…9f15",
    "98e252f4...9f15",
  ])("is %s", (text) => expect(beginningOfId(text)).toBe(text));
  it.each(["98e252f", "deadbeef", "2026-12-18", "service:web", "98e252f4 failed"])(
    "is not %s",
    (text) => expect(beginningOfId(text)).toBeNull(),
  );
});
