import { expect, test } from "vitest";
import { pathOf, router } from "./routes";

const box = (column: number, y = 0) => ({ x: column * 200, y, width: 100, height: 50 });
const ROW = [box(0), box(1), box(2)];

test("a line to the next column needs no lane", () => {
  expect(pathOf(router(ROW)(box(0), box(1)))).toBe("M100,25 C150,25 150,25 200,25");
});

test("lines pass the box between their ends, each on its own lane", () => {
  const route = router(ROW);
  expect(route(box(0), box(2)).map(({ y }) => y)).toEqual([25, -8, -8, 25]);
  expect(route(box(0), box(2)).map(({ y }) => y)).toEqual([25, 58, 58, 25]);
});

test("a line back passes its own boxes too", () => {
  const points = router(ROW)(box(1), box(0));
  expect(points.map(({ x }) => x)).toEqual([300, 300, 200, 100, 0, 0]);
  expect(points.map(({ y }) => y)).toEqual([25, -8, -8, -8, -8, 25]);
});
