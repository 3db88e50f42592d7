// The fields that a menu of Explore offers: the stored ones, and those that steps make.

import { useQuery } from "@tanstack/react-query";
import { fields, type Field } from "../api";
import { recordsPart } from "../query/edit";
import { useScope } from "../scope/ScopeProvider";

export function useFields(): readonly Field[] {
  const { query, times } = useScope();
  const makesFields = query.fields.length > 0 || !query.filter_takes_conditions;
  const q = makesFields ? recordsPart(query) : "";
  const known = useQuery({
    queryKey: ["fields", q, times],
    queryFn: ({ signal }) => fields({ q, ...times }, signal),
    retry: false,
  });
  return known.data?.fields ?? [];
}
