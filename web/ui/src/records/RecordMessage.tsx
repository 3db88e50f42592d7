// What a row shows of a record: its words, its level, and the fields that steps gave it.

import type { LogOrSpan } from "../api";
import { DataLine } from "../components/Data";
import { LevelWord } from "../components/Tags";
import { TargetNote } from "../components/TargetNote";
import { levelOf } from "../level";
import { formatDuration } from "../time/duration";
import { madeField, shortMessage, reasonOf } from "./message";

interface MessageProps {
  record: LogOrSpan;
  words: readonly string[];
  wrap?: boolean;
  /** Whether an error is red. */
  loud?: boolean;
}

export function Message({ record, words, wrap = false, loud = true }: MessageProps) {
  const isBad = ["error", "fatal"].includes(levelOf(record));
  const reason = record.kind === "span" ? reasonOf(record) : "";
  const text = shortMessage(record);
  return (
    <span className={wrap ? "block py-1 whitespace-pre-wrap" : ""}>
      <span className={record.kind === "log" ? "font-mono text-xs" : "font-medium"}>
        <DataLine text={text} words={words} className={isBad && loud ? "text-error" : ""} />
      </span>
      <TargetNote target={record.target} className="ml-2" />
      {record.duration_ns !== undefined && (
        <span className="ml-2 text-xs text-muted tabular-nums">
          {formatDuration(record.duration_ns)}
        </span>
      )}
      {reason && (
        <span className="ml-2 text-error">
          <DataLine text={reason} words={words} />
        </span>
      )}
    </span>
  );
}

/** Shows the level of a log or of a failed span, and nothing for other records. */
export function RecordLevel({ record }: { record: LogOrSpan }) {
  const level = levelOf(record);
  return level === "none" ? null : <LevelWord level={level} />;
}

/** The fields that steps gave a record, where there is no room for columns. */
export function MadeFields({ record, names }: { record: LogOrSpan; names: readonly string[] }) {
  const shown = names.filter((name) => name !== "body" && madeField(record, name) !== "");
  return shown.map((name) => (
    <DataLine
      key={name}
      text={`${name}=${madeField(record, name)}`}
      className="mr-2 font-mono text-xs text-info"
    />
  ));
}
