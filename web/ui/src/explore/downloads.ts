// Reads the matches page by page and saves them as a file.

import {
  aggregateAddress,
  completenessOfPages,
  errorOf,
  OR_PART,
  search,
  type AggregateParameters,
  type Completeness,
  type JourneysParameters,
  type LogOrSpan,
  type SearchParameters,
} from "../api";
import { saveFile } from "../design/saveFile";
import { errorOfRow, fieldOf, journeyIdOf } from "../records/message";
import { counted } from "../text/counted";
import { csvText } from "../text/csv";
import { jsonText, messageOf } from "../text/value";
import { journeysWithStatus } from "./status";

export type Format = "csv" | "ndjson";

/** What a file holds. */
export interface Saved {
  words: string;
  isWhole: boolean;
}

// A browser holds the whole file in memory. `needle export` has no such bound.
const RECORDS = { noun: "record", page: 5_000, max: 50_000 };
const REQUESTS = { noun: "request", page: 1_000, max: 10_000 };

/** What a row shows beside its columns and its message. */
const RECORD_CELLS: Record<string, (record: LogOrSpan) => string> = {
  status: (record) => record.status ?? "",
  duration_ns: (record) => String(record.duration_ns ?? ""),
  error: errorOfRow,
  id: (record) => journeyIdOf(record) ?? "",
};

export async function saveRecords(
  wanted: Omit<SearchParameters, "limit">,
  format: Format,
): Promise<Saved> {
  const { rows, saved } = await readPages(RECORDS, async (cursor, limit) => {
    const page = await search({ ...wanted, limit, cursor, rows: format === "csv" });
    return { ...page, rows: page.records };
  });
  const columns = wanted.fields ?? [];
  const more = Object.entries(RECORD_CELLS).filter(([name]) => !columns.includes(name));
  const head = ["time", ...columns, "message", ...more.map(([name]) => name)];
  save(rows, "records", format, head, (record) => [
    record.timestamp,
    ...columns.map((name) => fieldOf(record, name)),
    messageOf(record),
    ...more.map(([, cellOf]) => cellOf(record)),
  ]);
  return saved;
}

export async function saveRequests(
  wanted: Omit<JourneysParameters, "limit">,
  format: Format,
): Promise<Saved> {
  const { rows, saved } = await readPages(REQUESTS, async (cursor, limit) => {
    const page = await journeysWithStatus({ ...wanted, limit, cursor });
    return { ...page, rows: page.journeys };
  });
  const columns = wanted.fields ?? [];
  const head = ["start", "id", "request", "duration_ns", "errors", "first_error", ...columns];
  save(rows, "requests", format, head, (row) => [
    row.start,
    row.id,
    row.title ?? row.root,
    String(row.duration_ns),
    String(row.errors),
    row.first_error?.text ?? "",
    ...columns.map((name) => fieldOf(row, name)),
  ]);
  return saved;
}

export async function saveTable(request: AggregateParameters): Promise<Saved> {
  const address = aggregateAddress({ ...request, ...OR_PART });
  const response = await fetch(address, { headers: { accept: "text/csv" } });
  if (!response.ok) throw errorOf(response.status, await response.text());
  saveFile(await response.blob(), "needle.csv");
  const isWhole = response.headers.get("needle-completeness") !== "partial";
  return { words: `Saved the table.${isWhole ? "" : ` ${PARTIAL}`}`, isWhole };
}

const PARTIAL = "Some records could not be searched, and are missing.";

interface Page<Row> {
  rows: Row[];
  next_cursor: string | null;
  completeness: Completeness;
}

async function readPages<Row>(
  { noun, page: limit, max }: typeof RECORDS,
  read: (cursor: string | undefined, limit: number) => Promise<Page<Row>>,
): Promise<{ rows: Row[]; saved: Saved }> {
  const pages: Page<Row>[] = [];
  let cursor: string | undefined;
  do {
    pages.push(await read(cursor, limit));
    cursor = pages.at(-1)?.next_cursor ?? undefined;
  } while (cursor !== undefined && pages.flatMap((page) => page.rows).length < max);
  const rows = pages.flatMap((page) => page.rows);
  const isPartial = completenessOfPages(pages)?.state === "partial";
  // Records after `sort` have no further page, so a full page may be a cut one.
  const isCut = cursor !== undefined || pages.at(-1)?.rows.length === limit;
  const count = counted(rows.length, noun);
  const words = isCut
    ? `Saved only the first ${count}. Choose a shorter time range, or use needle export.`
    : `Saved ${count}.`;
  return {
    rows,
    saved: { words: isPartial ? `${words} ${PARTIAL}` : words, isWhole: !isCut && !isPartial },
  };
}

function save<Row>(
  rows: readonly Row[],
  name: string,
  format: Format,
  head: readonly string[],
  cellsOf: (row: Row) => string[],
): void {
  const file =
    format === "csv"
      ? new Blob([csvText([head, ...rows.map(cellsOf)])], { type: "text/csv" })
      : new Blob(
          rows.map((row) => `${jsonText(row)}\n`),
          { type: "application/x-ndjson" },
        );
  saveFile(file, `${name}.${format}`);
}
