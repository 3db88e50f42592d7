import { QueryObserver } from "@tanstack/react-query";
import { afterEach, expect, test, vi } from "vitest";
import { client } from "./client";
import { get } from "./http";
import { partialReasons } from "./partial";

afterEach(() => vi.unstubAllGlobals());

test("a query is partial while it is shown, also from the cache, until it is complete", async () => {
  let completeness = { state: "partial", reasons: ["timed out"] };
  vi.stubGlobal("fetch", async () => Response.json({ count: 1, completeness }));
  const observer = new QueryObserver(client, {
    queryKey: ["total"],
    queryFn: async ({ signal }) => (await get("/api/v1/count", {}, signal)).count,
  });
  const reasons = () => partialReasons(client.getQueryCache());
  await observer.refetch();
  expect(reasons()).toEqual([]);
  const hide = observer.subscribe(() => {});
  expect(reasons()).toEqual(["timed out"]);
  completeness = { state: "complete", reasons: [] };
  await observer.refetch();
  expect(reasons()).toEqual([]);
  hide();
});
