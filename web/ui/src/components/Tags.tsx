// Small marks: a service with its colour, a level as a word, the state of an answer.

import type { Completeness } from "../api";
import type { Level } from "../level";
import { useServiceColor } from "../services/ServiceColors";
import { visibleText } from "../text/visible";
import { Icon } from "../design/Icon";

interface ServiceNameProps {
  name: string;
  inferred?: boolean;
  /** Whether a long name takes further lines. Otherwise it is cut. */
  wraps?: boolean;
  className?: string;
}

export function ServiceName(props: ServiceNameProps) {
  const { name, inferred = false, wraps = false, className = "" } = props;
  const color = useServiceColor()(name);
  const dot = inferred ? { borderColor: color } : { background: color, borderColor: color };
  const text = visibleText(name) || "(no service)";
  return (
    <span className={`service-name inline-flex min-w-0 items-center gap-1.5 ${className}`}>
      <span
        aria-hidden="true"
        className={`size-2 shrink-0 rounded-[2.5px] border-[1.5px] ${inferred ? "border-dashed" : ""}`}
        style={dot}
      />
      {wraps ? (
        <bdi className="line-clamp-3 wrap-anywhere whitespace-normal" title={text}>
          {text}
        </bdi>
      ) : (
        <LongName text={text} />
      )}
    </span>
  );
}

/** Long names often differ only at their end, so the middle gives way. */
export function LongName({ text }: { text: string }) {
  const [, start, end] = /^([ -~]{16,}[!-~])([!-~]{7})$/.exec(text) ?? [];
  if (!end)
    return (
      <bdi className="truncate" title={text}>
        {text}
      </bdi>
    );
  // The two parts are only drawn, so that a screen reader and a copy get one word.
  return (
    <bdi className="relative flex min-w-0 overflow-hidden whitespace-nowrap" title={text}>
      <span className="sr-only">{text}</span>
      <span
        aria-hidden="true"
        data-text={start}
        className="truncate before:content-[attr(data-text)]"
      />
      <span aria-hidden="true" data-text={end} className="before:content-[attr(data-text)]" />
    </bdi>
  );
}

const LEVEL_CLASS: Record<Level, string> = {
  fatal: "bg-error-bar px-1 -mx-1 rounded-sm text-[#fff]",
  error: "text-error",
  warn: "text-warn",
  info: "text-info",
  debug: "text-faint",
  trace: "text-faint",
  none: "text-faint",
};

/** Shows a level as a word, and a dash for a record without one. */
export function LevelWord({ level, word }: { level: Level; word?: string }) {
  return (
    <span className={`font-mono text-xs font-semibold ${LEVEL_CLASS[level]}`}>
      {word ?? (level === "none" ? "–" : level.toUpperCase())}
    </span>
  );
}

const STATES = {
  complete: { icon: "check", className: "text-ok", word: "complete" },
  arriving: { icon: "refresh", className: "text-info", word: "arriving" },
  partial: { icon: "broken", className: "text-warn", word: "partial" },
} as const;

/** Marks a journey in a list of which the server has read only a part. */
export function PartialMark() {
  return (
    <span
      className="shrink-0 text-xs text-warn"
      title="This journey has reached a limit. Open it to see what is missing."
    >
      partial
    </span>
  );
}

/** What an answer says about itself; anything but "complete" comes with its reasons. */
export function CompletenessNote({ completeness }: { completeness: Completeness }) {
  const state = STATES[completeness.state] ?? STATES.partial;
  const reasons = completeness.reasons ?? [];
  return (
    <span className={`inline-flex items-center gap-1 ${state.className}`}>
      <Icon name={state.icon} size={12} />
      <span className="font-medium">{state.word}</span>
      {completeness.state !== "complete" && reasons.length > 0 && (
        <bdi className="data">: {reasons.map(visibleText).join("; ")}</bdi>
      )}
    </span>
  );
}
