import { expect, test } from "vitest";
import { inReadingOrder } from "./fieldOrder";

test("the version comes first, and generated ids come last", () => {
  const fields = [
    { field: "process.parent_pid", value: "30432" },
    { field: "reply_to", value: "094a946d-72d8-36a1-befe-22d546725f7e" },
    { field: "user.id", value: "ada" },
    { field: "db.shard", value: "7" },
    { field: "service.version", value: "1.5.0" },
  ];
  expect(inReadingOrder(fields).map((one) => one.field)).toEqual([
    "service.version",
    "user.id",
    "db.shard",
    "process.parent_pid",
    "reply_to",
  ]);
});
