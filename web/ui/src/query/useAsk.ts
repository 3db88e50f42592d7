// Runs another query on this page, in the view that shows its result.

import { useQueryClient } from "@tanstack/react-query";
import { useScope } from "../scope/ScopeProvider";
import { describing, undescribed, type Query } from "./described";

/** The view of Explore for a query, unless the reader has chosen one. */
export function viewFor(query: Query): "chart" | "patterns" | "records" | "journeys" {
  if (query.result === "table") return "chart";
  if (query.result === "patterns") return "patterns";
  // Only the list of records shows their new fields and their order.
  return query.fields.length > 0 || !query.filter_takes_conditions || query.sorted
    ? "records"
    : "journeys";
}

export function useAsk(): (q: string) => Promise<void> {
  const { query, go } = useScope();
  const client = useQueryClient();
  return async (q) => {
    const next = await client.fetchQuery(describing(q)).catch(() => undescribed(q));
    const keepsView = next.result === "records" && viewFor(next) === viewFor(query);
    go({ q, pick: "", of: "", ...(!keepsView && { view: "" }) });
  };
}
