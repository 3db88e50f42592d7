// The fields of the matches, and the most frequent values of some of them.

import { keepPreviousData, useQuery } from "@tanstack/react-query";
import { facets, type ApiError, type FacetsAnswer, type FacetsParameters } from "../api";
import { recordsPart } from "../query/edit";
import { useScope } from "../scope/ScopeProvider";

export function useFacets(wanted: Pick<FacetsParameters, "names" | "find" | "limit">) {
  const { query, range, times, asOf } = useScope();
  const q = recordsPart(query);
  // A refresh leaves the counts in place; another query or range does not.
  const about = `${range.from} ${range.to} ${q}`;
  const { data, error, isFetching } = useQuery<FacetsAnswer & { about: string }, ApiError>({
    queryKey: ["facets", about, wanted, times, asOf],
    queryFn: async ({ signal }) => ({
      ...(await facets({ q, ...times, ...wanted }, signal)),
      about,
    }),
    placeholderData: keepPreviousData,
    enabled: wanted.find !== "",
    retry: false,
  });
  return { answer: data, error, isFetching, isStale: data !== undefined && data.about !== about };
}
