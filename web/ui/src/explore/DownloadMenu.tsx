// The matches as a file, and what the file holds.

import { useMutation } from "@tanstack/react-query";
import type { JourneyKind, JourneysSort } from "../api";
import { Icon } from "../design/Icon";
import { Menu } from "../design/Menu";
import { recordsPart } from "../query/edit";
import { useScope } from "../scope/ScopeProvider";
import { saveRecords, saveRequests, saveTable, type Saved } from "./downloads";
import { tableRequest } from "./table";

interface DownloadMenuProps {
  view: string;
  only: JourneyKind;
  sort: JourneysSort;
  order: "asc" | "desc";
  recordColumns: readonly string[];
  requestColumns: readonly string[];
}

export function DownloadMenu({
  view,
  only,
  sort,
  order,
  recordColumns,
  requestColumns,
}: DownloadMenuProps) {
  const scope = useScope();
  const scoped = { q: recordsPart(scope.query), ...scope.times };
  const download = useMutation({ mutationFn: (save: () => Promise<Saved>) => save() });
  const records = { ...scoped, order };
  const requests = { ...scoped, only, sort, fields: requestColumns };
  const files: Record<string, () => Promise<Saved>> = {
    ...(view === "chart" && { "Table as CSV": () => saveTable(tableRequest(scope)) }),
    ...(view === "journeys" && {
      "Requests as CSV": () => saveRequests(requests, "csv"),
      "Requests as JSON lines": () => saveRequests(requests, "ndjson"),
    }),
    "Records as CSV": () => saveRecords({ ...records, fields: recordColumns }, "csv"),
    "Records as JSON lines": () => saveRecords(records, "ndjson"),
  };
  const isLacking = download.isError || download.data?.isWhole === false;
  const said = download.isPending ? "Reading…" : (download.error?.message ?? download.data?.words);
  return (
    <Menu
      label="Download"
      align="right"
      button={
        <>
          <Icon name={download.isPending ? "refresh" : isLacking ? "error" : "download"} />
          <span className="max-lg:sr-only">Download</span>
        </>
      }
    >
      {() => (
        <div className="w-60 p-1">
          {Object.entries(files).map(([label, save]) => (
            <button
              key={label}
              type="button"
              className="menu-item"
              onClick={() => download.mutate(save)}
            >
              {label}
            </button>
          ))}
          <p
            role="status"
            className={`data px-2 py-1 text-sm empty:p-0 ${isLacking ? "text-warn" : "text-muted"}`}
          >
            {said}
          </p>
        </div>
      )}
    </Menu>
  );
}
