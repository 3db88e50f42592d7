import { expect, it } from "vitest";
import { foldedText } from "./folding";

const WHOLE = { count: 140, requests: 70, shared_requests: 70 };
const PART = { count: 118, requests: 118, shared_requests: 70 };

it("counts the records of folded groups only if all belong to the failure", () => {
  expect(foldedText([WHOLE])).toBe("+ 1 group of the same requests, 140 records");
  expect(foldedText([PART])).toBe("+ 1 group, in 70 of its 118 requests");
  expect(foldedText([WHOLE, PART])).toBe("+ 2 groups of the same requests, 1 only in part");
});
