// Which fields are columns of a list. The reader's choice stands in the address. The browser
// keeps it for addresses without one.

import { useQuery } from "@tanstack/react-query";
import { useSearch } from "@tanstack/react-router";
import { useMemo, useState } from "react";
import { uiSettings } from "../api";
import { useScope } from "../scope/ScopeProvider";
import { store, stored } from "../session/stored";

export interface ColumnChoice {
  names: readonly string[];
  toggle: (name: string) => void;
  /** Missing while the defaults are shown. */
  reset: (() => void) | undefined;
}

/** Those of the settings and of the steps follow them. */
const RECORD_COLUMNS = ["service", "level"];
const REQUEST_COLUMNS = ["status"];
/** The server takes 32 names, and `status` needs two. Those of the settings have priority. */
const COLUMNS_MAX = 32;
/** In the address: no column. An empty parameter would be left out, and mean the defaults. */
const NONE = ",";
const NO_FIELDS: readonly string[] = [];

export function useColumnChoice(list: "records" | "requests"): ColumnChoice {
  const { query, go } = useScope();
  const parameter = list === "records" ? "cols" : "rcols";
  const chosen = useSearch({ from: "/explore" })[parameter];
  const settings = useQuery(uiSettings).data;
  const defaults = useMemo(() => {
    if (list === "requests") {
      const given = settings?.request_columns ?? [];
      const all = distinct([...REQUEST_COLUMNS, ...given]);
      return all.length < COLUMNS_MAX ? all : distinct(given).slice(-COLUMNS_MAX);
    }
    const given = settings?.record_columns ?? [];
    return distinct([...RECORD_COLUMNS, ...given, ...query.fields]);
  }, [list, settings, query.fields]);
  const [kept, keep] = useKept(`needle.columns.${list}`);
  const made = list === "records" ? query.fields : NO_FIELDS;
  const names = useMemo(() => {
    if (chosen !== undefined) return distinct(chosen.split(","));
    return kept === null ? defaults : distinct([...kept.split(","), ...made]);
  }, [chosen, kept, defaults, made]);
  const reset = () => {
    keep(null);
    go({ [parameter]: "" });
  };
  return {
    names,
    toggle: (name) => {
      const next = names.includes(name) ? names.filter((one) => one !== name) : [...names, name];
      keep(next.filter((one) => !made.includes(one)).join(","));
      go({ [parameter]: next.join(",") || NONE });
    },
    reset: chosen === undefined && kept === null ? undefined : reset,
  };
}

function useKept(key: string): [string | null, (text: string | null) => void] {
  const [kept, setKept] = useState(() => stored(key));
  const keep = (text: string | null) => {
    setKept(text);
    store(key, text);
  };
  return [kept, keep];
}

/** `body` is the message, which is always shown. */
function distinct(names: readonly string[]): string[] {
  return [...new Set(names)].filter((name) => name !== "" && name !== "body");
}
