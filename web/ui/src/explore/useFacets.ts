// The fields of the matches, and the most frequent values of some of them.

import { keepPreviousData, useQuery } from "@tanstack/react-query";
import { facets, type ApiError, type FacetsAnswer, type FacetsParameters } from "../api";
import { recordsPart } from "../query/edit";
import { useScope } from "../scope/ScopeProvider";
import { withWholeStatus } from "./status";

export function useFacets(wanted: Pick<FacetsParameters, "names" | "find" | "limit">) {
  const { query, range, times, asOf } = useScope();
  const q = recordsPart(query);
  // A refresh leaves the counts in place; another query or range does not.
  const about = `${range.from} ${range.to} ${q}`;
  const { data, error, isFetching } = useQuery<FacetsAnswer & { about: string }, ApiError>({
    queryKey: ["facets", about, wanted, times, asOf],
    queryFn: async ({ signal }) => {
      const asked = { q, ...times, ...wanted };
      const answer = await facets(asked, signal);
      return {
        ...answer,
        facets: await withWholeStatus(answer.facets, query, asked, signal),
        about,
      };
    },
    placeholderData: keepPreviousData,
    enabled: wanted.find !== "",
    retry: false,
  });
  return { answer: data, error, isFetching, isStale: data !== undefined && data.about !== about };
}
