// What a row shows of a record in every list: its message, then its fields, and why it matched.

import { Fragment, useLayoutEffect, useMemo, useRef, useState } from "react";
import type { LogOrSpan, Row, SpanEvent } from "../api";
import { DataLine, DataParts } from "../components/Data";
import { LevelWord } from "../components/Tags";
import { levelOf } from "../level";
import { clampText, visibleText } from "../text/visible";
import { formatDuration } from "../time/duration";
import { fitRow, type ShownPair } from "./fitRow";
import { lineOf, rowOf } from "./message";

interface MessageProps {
  record: LogOrSpan | SpanEvent | Row;
  /** Words to mark beside those that the server has marked. */
  words?: readonly string[];
  /** The fields that the list shows as columns. */
  columns?: readonly string[];
  wrap?: boolean;
  /** Whether the message of an error is red. */
  loud?: boolean;
}

/** No monospaced font of 12 pixels has wider characters. */
const CHARACTER_PIXELS = 7.3;
/** The style sheet's own ellipsis takes the place of characters. */
const ELLIPSIS_COLUMNS = 2;
const WRAPPED_COLUMNS = 2_000;
const COPIED_LENGTH_MAX = 10_000;
const NONE: readonly string[] = [];

/** It takes the width of its parent. */
export function Message(props: MessageProps) {
  const { record, words = NONE, columns = NONE, wrap = false, loud = true } = props;
  const [element, pixels] = useWidth();
  const own = "kind" in record ? record : undefined;
  const isBad = own !== undefined && ["error", "fatal"].includes(levelOf(own));
  const duration = own?.duration_ns === undefined ? "" : ` ${formatDuration(own.duration_ns)}`;

  const row = useMemo(() => rowOf(record), [record]);
  const whole = useMemo(
    () => visibleText(clampText(lineOf(row, duration), COPIED_LENGTH_MAX)),
    [row, duration],
  );
  const visible = Math.floor(pixels / CHARACTER_PIXELS) - ELLIPSIS_COLUMNS - duration.length;
  const room = wrap ? WRAPPED_COLUMNS : Math.max(0, visible);
  const fitted = useMemo(() => fitRow(row, { room, words, columns }), [row, room, words, columns]);
  return (
    <span ref={element} className="record-message" data-wrap={wrap} data-whole={whole}>
      <DataParts parts={fitted.message} className={isBad && loud ? "text-error" : "text-text"} />
      {duration}
      <Pairs pairs={fitted.reasons} />
      {own?.target && (
        <>
          <span aria-hidden="true"> →</span> <DataLine text={own.target} />
        </>
      )}
      <Pairs pairs={fitted.others} />
    </span>
  );
}

function Pairs({ pairs }: { pairs: readonly ShownPair[] }) {
  return pairs.map(({ key, value, isError }, i) => (
    // A key can occur twice, and pairs are replaced together with their record.
    // oxlint-disable-next-line react/no-array-index-key
    <Fragment key={i}>
      {" "}
      <span className={isError ? "text-error" : undefined}>
        <DataParts parts={key} />=
        <DataParts parts={value} className={isError ? "" : "text-muted"} />
      </span>
    </Fragment>
  ));
}

function useWidth() {
  const element = useRef<HTMLSpanElement>(null);
  const [pixels, setPixels] = useState(0);
  useLayoutEffect(() => {
    const measured = element.current;
    if (!measured) return;
    const measure = () => setPixels(measured.clientWidth);
    measure();
    const observer = new ResizeObserver(measure);
    observer.observe(measured);
    return () => observer.disconnect();
  }, []);
  return [element, pixels] as const;
}

/** Shows the level of a log or of a failed span, and nothing for other records. */
export function RecordLevel({ record }: { record: LogOrSpan }) {
  const level = levelOf(record);
  return level === "none" ? null : <LevelWord level={level} />;
}
