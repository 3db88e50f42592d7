// Asks for the table of the scope, together with what its query says about it.

import { keepPreviousData, useQuery } from "@tanstack/react-query";
import { aggregate, type TableAnswer } from "../api";
import { bucketsOf, type Buckets } from "../charts/buckets";
import type { Roles } from "../charts/numbers";
import { describing } from "../query/described";
import { useScope } from "../scope/ScopeProvider";
import { tableRequest } from "./table";

/** These stay together, because an answer is shown until that of the next query has come. */
export interface Table {
  answer: TableAnswer;
  roles: Roles;
  buckets: Buckets | null;
}

export function useTable({ keepsPrevious }: { keepsPrevious: boolean }) {
  const scope = useScope();
  const request = tableRequest(scope);
  return useQuery({
    queryKey: ["aggregate", request, scope.asOf],
    queryFn: async ({ signal, client }): Promise<Table> => {
      const [answer, query] = await Promise.all([
        aggregate(request, signal),
        client.fetchQuery(describing(request.q)),
      ]);
      const names = answer.columns.map((column) => column.name);
      const roles = query.result === "table" ? query.columns : undefined;
      return { answer, roles, buckets: bucketsOf(query, names) };
    },
    ...(keepsPrevious && { placeholderData: keepPreviousData }),
    retry: false,
  });
}
