import { QueryObserver } from "@tanstack/react-query";
import { afterEach, expect, test, vi } from "vitest";
import { client } from "./client";
import { get } from "./http";
import { completenessOfPages, partialReasons } from "./partial";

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

test("the timeout of a page counts only until the next page is read", () => {
  const page = (reasons: string[], covered?: { start: string }) => ({
    completeness: {
      state: reasons.length > 0 ? ("partial" as const) : ("complete" as const),
      reasons,
      shards_searched: 1,
      shards_failed: 0,
      ...(covered && { covered }),
    },
  });
  const covered = { start: "2026-03-01T00:00:00Z" };
  const late = page(["timed out, so only the time since"], covered);
  const damaged = page(["timed out, so only the time since", "shard 7 is damaged"], covered);
  expect(completenessOfPages([late])?.state).toBe("partial");
  expect(completenessOfPages([late, page([])])).toMatchObject({ state: "complete", reasons: [] });
  expect(completenessOfPages([damaged, page([])])).toMatchObject({
    state: "partial",
    reasons: ["shard 7 is damaged"],
  });
});
