import { expect, test } from "vitest";
import { wordsOf } from "./words";

const said = (of: string, pick: string) => wordsOf({ of, pick }, "UTC");

test("what the pages choose is said in words", () => {
  const time = "timestamp:(>=2026-12-18T14:12:00.000Z <2026-12-18T14:24:30.000Z)";
  expect(said('service:"inventory" is:request', `${time} duration:>=229615us`)).toBe(
    "Requests to inventory from 14:12 to 14:24:30 that took 230 ms or longer",
  );
  expect(said("is:root", `${time} duration:(>=1000us <2000000us)`)).toBe(
    "Requests from 14:12 to 14:24:30 that took 1 ms to 2 s",
  );
  expect(said("is:root", "duration>=1500us")).toBe("Requests that took 1.5 ms or longer");
  expect(said("is:request", "is:failed")).toBe("Requests served that failed");
  expect(said("", "status:error")).toBe("Records that failed");
});

test("what people wrote stays as it is", () => {
  expect(said("", "db.shard:7")).toBeNull();
  expect(said("name:checkout", "status:error")).toBeNull();
  expect(said("", "status:error OR level:error")).toBeNull();
});
