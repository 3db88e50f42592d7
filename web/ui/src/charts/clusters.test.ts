import { expect, test } from "vitest";
import { clustersOf } from "./clusters";

test("close marks are joined, and a steady stream does not become one", () => {
  expect(clustersOf([30, 0, 9, 10, 19, 20], (x) => x, 10).map((one) => one.items)).toEqual([
    [0, 9],
    [10, 19],
    [20],
    [30],
  ]);
});
