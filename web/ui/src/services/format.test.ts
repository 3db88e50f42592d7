import { expect, test } from "vitest";
import { describeTraffic, formatTraffic } from "./format";
import { OF_REQUESTS } from "./requests";

const inAnHour = (count: number) => ({ counted: OF_REQUESTS, count, rate: count / 3_600 });

test("rare traffic is a count, and other traffic a rate", () => {
  const traffic = [0, 1, 35, 1_800].map(inAnHour);
  expect(traffic.map(formatTraffic)).toEqual(["0", "1 total", "35 total", "0.50"]);
  expect(traffic.map(describeTraffic)).toEqual([
    "0 requests/s",
    "1 request",
    "35 requests",
    "0.50 requests/s",
  ]);
});
