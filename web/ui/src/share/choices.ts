// The same answer as a link, a command and a request.

import { absolute, IS_OF_FILES } from "../api/base";
import { aggregateAddress, journeyAddress, searchAddress } from "../api";
import { client } from "../api/client";
import { planning, sidesOf } from "../compare/plan";
import type { CopyChoice } from "../design/Copy";
import { tableRequest } from "../explore/table";
import { recordsPart, shellQuote } from "../query/edit";
import type { Scope } from "../scope/ScopeProvider";

type Shared = Pick<Scope, "q" | "query" | "range" | "times" | "zone" | "asOf" | "hasAutoStep">;

export function shareChoices(path: string, search: URLSearchParams, scope: Shared): CopyChoice[] {
  // The command and the request would ask another server, which does not have the files.
  if (IS_OF_FILES) return links(path, search, scope);
  const [, page = "", name = ""] = path.split("/");
  return [
    ...links(path, search, scope),
    ...programs(page, decodeURIComponent(name), search, scope),
  ];
}

/** A relative range means another time tomorrow: the first link keeps what is on the screen. */
function links(path: string, search: URLSearchParams, { range, times }: Shared): CopyChoice[] {
  const address = (query: URLSearchParams) => absolute(query.size > 0 ? `${path}?${query}` : path);
  if (!search.has("from") || range.to !== "" || times.start === undefined) {
    return [{ label: "Link", text: address(search) }];
  }
  const pinned = new URLSearchParams(search);
  pinned.set("from", times.start);
  if (times.end) pinned.set("to", times.end);
  return [
    { label: "Link to exactly this time", text: address(pinned) },
    { label: "Link that moves with the time", text: address(search) },
  ];
}

function programs(
  page: string,
  name: string,
  search: URLSearchParams,
  scope: Shared,
): CopyChoice[] {
  const { q, times } = scope;
  const since = timeFlags(scope);
  const query = q.trim() || "*";
  const curl = (address: string) => ({ label: "curl", text: `curl -s ${shellQuote(address)}` });
  const command = (text: string) => ({ label: "Command", text: `needle ${text}` });
  switch (page) {
    case "journey":
      return [command(`trace ${shellQuote(name)}`), curl(journeyAddress(name))];
    case "explore": {
      const view = search.get("view");
      const sides = view === "compare" ? comparedSides(search, scope) : null;
      if (sides) {
        const [selected, baseline] = [sides.selected, sides.baseline].map(shellQuote);
        return [command(`compare ${selected} --baseline=${baseline}${since}`)];
      }
      if (view === "patterns" || (view === null && scope.query.result === "patterns"))
        return [command(`patterns ${shellQuote(recordsPart(scope.query) || "*")}${since}`)];
      const address =
        scope.query.result === "table"
          ? location.origin + aggregateAddress(tableRequest(scope))
          : searchAddress({ q: recordsPart(scope.query) || "*", ...times });
      return [command(`grep ${shellQuote(query)}${since}`), curl(address)];
    }
    case "services":
      return [command(`services${search.get("view") === "map" ? " --graph" : ""}${since}`)];
    case "errors":
      return [command(`errors ${shellQuote(recordsPart(scope.query) || "*")}${since}`)];
    case "live":
      return [command(`tail ${shellQuote(query)}`)];
    case "sql": {
      const statement = search.get("sql");
      return statement ? [command(`sql ${shellQuote(statement)}`)] : [];
    }
    default:
      return [];
  }
}

/** What the page compares, once the server has said so. */
function comparedSides(search: URLSearchParams, scope: Shared) {
  const choice = { of: search.get("of") ?? "", pick: search.get("pick") ?? "" };
  const plan = client.getQueryData(planning(scope, choice).queryKey);
  return plan ? sidesOf(plan) : null;
}

/** Without a range `grep` searches the last hour; all time has to be named. */
function timeFlags({ range, times }: Shared): string {
  const isRelative = /^\d+[smhdw]$/.test(range.from) && range.to === "";
  const since = isRelative ? range.from : (times.start ?? "1970-01-01");
  const until = range.to !== "" && times.end ? ` --until ${times.end}` : "";
  return ` --since ${since}${until}`;
}
