// What the settings file says about the UI: default columns, and links to other tools.

import { queryOptions } from "@tanstack/react-query";
import { get } from "./http";
import type { Schemas } from "./schema";

export type UiSettings = Schemas["UiSettings"];
export type FieldLink = UiSettings["links"][number];

export const uiSettings = queryOptions({
  queryKey: ["ui-settings"],
  queryFn: ({ signal }) => get("/api/v1/ui-settings", {}, signal),
  staleTime: Infinity,
  retry: false,
});
