// A column for a field of the reader's choice, in a list of records or of requests.

import type { LogOrSpan } from "../api";
import { DataLine } from "../components/Data";
import type { Column } from "../design/DataTable";
import { clampText, visibleText } from "../text/visible";
import { formatDuration } from "../time/duration";
import { fieldOf } from "./message";

type WithFields = Pick<LogOrSpan, "fields">;

const TITLE_LENGTH_MAX = 500;

/** Estimates the width of a heading with its arrow and its edge. */
const headingPixels = (name: string) => 32 + 7 * name.length;

/** No column of the list itself has such an id. */
export const columnId = (field: string) => `field ${field}`;

export function fieldColumn<Row extends WithFields>(name: string): Column<Row> {
  return {
    id: columnId(name),
    title: visibleText(name),
    width: `minmax(48px, clamp(128px, ${headingPixels(name)}px, 200px))`,
    cell: (row) => {
      const text = shownField(row, name);
      return (
        <span title={visibleText(clampText(text, TITLE_LENGTH_MAX))}>
          <DataLine text={text} />
        </span>
      );
    },
  };
}

/** The same fields where there is no room for columns. */
export function FieldPairs({ row, names }: { row: WithFields; names: readonly string[] }) {
  const pairs = names.flatMap((name) => {
    const text = shownField(row, name);
    return text === "" ? [] : [`${name}=${text}`];
  });
  if (pairs.length === 0) return null;
  return <DataLine text={pairs.join(" ")} className="block truncate font-mono text-xs text-info" />;
}

function shownField(row: WithFields, name: string): string {
  const value = row.fields?.[name];
  return name === "duration" && typeof value === "number"
    ? formatDuration(value)
    : fieldOf(row, name);
}
