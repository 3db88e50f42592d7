import { QueryClient, QueryObserver } from "@tanstack/react-query";
import { expect, test } from "vitest";
import { carryOver, isCarriedOver } from "./carryOver";

const before = { asOf: 1_000, start: "10:00", end: "11:00" };
const after = { asOf: 2_000, start: "10:01", end: "11:01" };
const keyAt = (name: string, { asOf, ...times }: typeof before) => [name, { ...times }, asOf];

test("shown answers go to the keys of the next moment, and others stay behind", () => {
  const client = new QueryClient({ defaultOptions: { queries: { staleTime: Infinity } } });
  for (const name of ["shown", "left"]) client.setQueryData(keyAt(name, before), name);
  client.setQueryData(["timeless"], "timeless");
  for (const queryKey of [keyAt("shown", before), ["timeless"]])
    new QueryObserver(client, { queryKey }).subscribe(() => {});

  carryOver(client, before, after);

  const carried = client.getQueryCache().getAll().filter(isCarriedOver);
  expect(carried.map((query) => [query.queryKey, query.state.data])).toEqual([
    [keyAt("shown", after), "shown"],
  ]);
});
