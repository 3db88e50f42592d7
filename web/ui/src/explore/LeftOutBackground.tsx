// Says how many background calls the list of requests leaves out.

import { useQuery } from "@tanstack/react-query";
import type { ReactNode } from "react";
import { count } from "../api";
import { Notice } from "../design/Notice";
import { BACKGROUND, namesBackground } from "../query/background";
import { addCondition, withoutTable } from "../query/edit";
import { useScope } from "../scope/ScopeProvider";
import { counted } from "../text/counted";

/** Shows the notice, or `otherwise` if no background call is left out. */
export function LeftOutBackground({ otherwise }: { otherwise?: ReactNode }) {
  const { query, times, asOf, go } = useScope();
  const q = addCondition(withoutTable(query), BACKGROUND);
  const isLeftOut = !namesBackground(query);
  const { data, isLoading } = useQuery({
    queryKey: ["background-calls", q, times, asOf],
    queryFn: ({ signal }) => count({ q, ...times }, signal),
    enabled: isLeftOut,
    retry: false,
  });
  if (isLoading) return null;
  if (!isLeftOut || !data?.count) return otherwise;
  return (
    <Notice tone="info" className="m-2">
      Not counted as requests: {counted(data.count, "background call")}, such as idle polls.{" "}
      <button type="button" className="link" onClick={() => go({ q, view: "journeys" })}>
        List {data.count === 1 ? "it" : "them"}
      </button>
    </Notice>
  );
}
