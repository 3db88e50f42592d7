// The matches as a file: records as JSON lines, tables as CSV.

import { useMutation } from "@tanstack/react-query";
import {
  aggregateAddress,
  ApiError,
  journeys,
  search,
  type AggregateParameters,
  type Scoped,
} from "../api";
import { saveFile } from "../design/saveFile";
import { Icon } from "../design/Icon";
import { Menu } from "../design/Menu";
import { recordsPart } from "../query/edit";
import { useScope } from "../scope/ScopeProvider";
import { jsonText } from "../text/value";
import { tableRequest } from "./table";

const PAGE_RECORDS = 5_000;
const RECORDS_MAX = 50_000;

/** All pages up to a number that a browser can hold; the command line has no such bound. */
async function recordLines(scoped: Scoped): Promise<{ text: string; whole: boolean }> {
  const lines: string[] = [];
  let cursor: string | undefined;
  do {
    const page = await search({ ...scoped, limit: PAGE_RECORDS, cursor });
    lines.push(...page.records.map((record) => jsonText(record)));
    cursor = page.next_cursor ?? undefined;
  } while (cursor !== undefined && lines.length < RECORDS_MAX);
  return { text: `${lines.join("\n")}\n`, whole: cursor === undefined };
}

async function tableAsCsv(request: AggregateParameters): Promise<Blob> {
  const response = await fetch(aggregateAddress(request), { headers: { accept: "text/csv" } });
  if (!response.ok) throw new ApiError(response.status, await response.text());
  return response.blob();
}

export function DownloadMenu({ view }: { view: string }) {
  const scope = useScope();
  const scoped = { q: recordsPart(scope.query), ...scope.times };
  const download = useMutation({
    mutationFn: async (what: "records" | "requests" | "table") => {
      if (what === "table") return saveFile(await tableAsCsv(tableRequest(scope)), "needle.csv");
      if (what === "requests") {
        const { journeys: list } = await journeys({ ...scoped, limit: 1_000 });
        return saveFile(
          new Blob([jsonText(list, 2)], { type: "application/json" }),
          "requests.json",
        );
      }
      const { text, whole } = await recordLines(scoped);
      saveFile(new Blob([text], { type: "application/x-ndjson" }), "records.ndjson");
      if (!whole)
        throw new Error(
          `The file has the first ${RECORDS_MAX.toLocaleString("en")} records. For all of them use needle export.`,
        );
    },
  });
  return (
    <Menu
      label="Download"
      align="right"
      button={
        <>
          <Icon name={download.isPending ? "refresh" : "download"} />
          <span className="max-sm:sr-only">Download</span>
        </>
      }
    >
      {() => (
        <div className="w-64 p-1">
          {view === "chart" && (
            <button type="button" className="menu-item" onClick={() => download.mutate("table")}>
              Table as CSV
            </button>
          )}
          {view !== "chart" && (
            <>
              <button
                type="button"
                className="menu-item"
                onClick={() => download.mutate("records")}
              >
                Records as JSON lines
              </button>
              <button
                type="button"
                className="menu-item"
                onClick={() => download.mutate("requests")}
              >
                Requests as JSON
              </button>
            </>
          )}
          {download.error && (
            <p role="alert" className="px-2 py-1 text-sm text-warn">
              {download.error.message}
            </p>
          )}
        </div>
      )}
    </Menu>
  );
}
