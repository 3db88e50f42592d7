// Which fields are columns of a list. The reader's choice stands in the address.

import { useQuery } from "@tanstack/react-query";
import { useSearch } from "@tanstack/react-router";
import { useMemo } from "react";
import { uiSettings } from "../api";
import { useScope } from "../scope/ScopeProvider";

export interface ColumnChoice {
  names: readonly string[];
  /** The columns until the reader chooses others. */
  defaults: readonly string[];
  toggle: (name: string) => void;
  /** Missing while the defaults are shown. */
  reset: (() => void) | undefined;
}

/** Those of the settings and of the steps follow them. */
const RECORD_COLUMNS = ["service", "level"];
/** In the address: no column. An empty parameter would be left out, and mean the defaults. */
const NONE = ",";

export function useColumnChoice(list: "records" | "requests"): ColumnChoice {
  const { query, go } = useScope();
  const parameter = list === "records" ? "cols" : "rcols";
  const chosen = useSearch({ from: "/explore" })[parameter];
  const settings = useQuery(uiSettings).data;
  const defaults = useMemo(() => {
    if (list === "requests") return distinct(settings?.request_columns ?? []);
    const given = settings?.record_columns ?? [];
    return distinct([...RECORD_COLUMNS, ...given, ...query.fields]);
  }, [list, settings, query.fields]);
  const names = useMemo(
    () => (chosen === undefined ? defaults : distinct(chosen.split(","))),
    [chosen, defaults],
  );
  return {
    names,
    defaults,
    toggle: (name) => {
      const next = names.includes(name) ? names.filter((one) => one !== name) : [...names, name];
      go({ [parameter]: next.join(",") || NONE });
    },
    reset: chosen === undefined ? undefined : () => go({ [parameter]: "" }),
  };
}

/** `body` is the message, which is always shown. */
function distinct(names: readonly string[]): string[] {
  return [...new Set(names)].filter((name) => name !== "" && name !== "body");
}
