// A record as a dense line that unfolds, for lists that read like a terminal.

import type { CSSProperties } from "react";
import type { LogOrSpan } from "../api";
import { ServiceName } from "../components/Tags";
import { useScope } from "../scope/ScopeProvider";
import { TimeCell } from "../time/TimeCell";
import "./line.css";
import { Message, RecordLevel } from "./RecordMessage";

interface RecordLineProps {
  record: LogOrSpan;
  /** Words to mark beside those that the server has marked. */
  words?: readonly string[];
  /** The colour of a highlighted line. */
  color?: string | undefined;
  /** Whether the page is about this record. */
  isCurrent?: boolean;
  wrap?: boolean;
  /** Whether the Tab key enters the list here. */
  isStop: boolean;
  isOpen: boolean;
  onToggle: () => void;
  onFocus?: () => void;
}

const NO_WORDS: readonly string[] = [];

export function RecordLine(props: RecordLineProps) {
  const { record, words = NO_WORDS, color, wrap = false, isOpen, onToggle } = props;
  const { zone } = useScope();
  return (
    // The button inside is the way of the keyboard; the whole row is that of the mouse.
    // oxlint-disable-next-line jsx-a11y/click-events-have-key-events, jsx-a11y/no-static-element-interactions
    <div
      className="record-line"
      style={color ? ({ "--word": color } as CSSProperties) : undefined}
      data-word={color !== undefined}
      data-wrap={wrap}
      aria-current={props.isCurrent || undefined}
      onClick={() => getSelection()?.isCollapsed !== false && onToggle()}
    >
      <button
        type="button"
        className="table-toggle self-start"
        aria-expanded={isOpen}
        onFocus={props.onFocus}
        tabIndex={props.isStop ? 0 : -1}
        aria-label={isOpen ? "Fold" : "Unfold"}
        onClick={(event) => {
          event.stopPropagation();
          onToggle();
        }}
      />
      <TimeCell time={record.timestamp} zone={zone} exact clockOnly />
      <ServiceName name={record.service} />
      <span>
        <RecordLevel record={record} />
      </span>
      <span className="record-line-message">
        <Message record={record} words={words} wrap={wrap} />
      </span>
    </div>
  );
}
