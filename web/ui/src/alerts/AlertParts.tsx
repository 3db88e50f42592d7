// What all lists show of an alert or a rule.

import { Link } from "@tanstack/react-router";
import type { Alert } from "../api";
import { DataBlock, DataLine } from "../components/Data";
import { JourneyLink } from "../components/JourneyLink";
import { Notice } from "../design/Notice";
import { useScope } from "../scope/ScopeProvider";
import { formatDuration } from "../time/duration";
import { clockAt, instantOfMillis } from "../time/instant";
import { labelTexts } from "./lists";

export function useZoneSearch(): { tz?: string } {
  const { tz } = useScope().search;
  return tz ? { tz } : {};
}

export function RuleLink({ name }: { name: string }) {
  return (
    <Link to="/alerts" search={{ ...useZoneSearch(), rule: name }} className="link min-w-0">
      <DataLine text={name} />
    </Link>
  );
}

export function Labels({ labels }: { labels: Record<string, string> | undefined }) {
  return labelTexts(labels).map((text) => (
    <DataLine key={text} text={text} className="alert-label" />
  ));
}

/** Evaluations are whole seconds apart. */
export function When({ time }: { time: string }) {
  const { zone } = useScope();
  const clock = clockAt(instantOfMillis(Date.parse(time)), zone);
  const isToday = clock.date === clockAt(instantOfMillis(Date.now()), zone).date;
  return (
    <time dateTime={time} title={clock.date} className="whitespace-nowrap tabular-nums">
      {!isToday && `${clock.date} `}
      {clock.time.slice(0, 8)}
    </time>
  );
}

export function lasted(from: string, to: string | null): string {
  const millis = (to === null ? Date.now() : Date.parse(to)) - Date.parse(from);
  return formatDuration(Math.max(1, Math.round(millis / 1000)) * 1e9);
}

export function Finding({ alert: { summary, cause } }: { alert: Alert }) {
  return (
    <>
      <p>
        <DataLine text={summary} />
      </p>
      {cause && (
        <p className="text-sm text-muted">
          <span className="font-medium text-text">
            Root cause: <DataLine text={cause.service} />
          </span>
          , since <When time={cause.began} />
          {cause.summary !== summary && (
            <>
              {". "}
              <DataLine text={cause.summary} />
            </>
          )}
        </p>
      )}
    </>
  );
}

const PAGE_NAMES: Record<string, string> = { "/explore": "Explore", "/overview": "Overview" };

/** `apart` opens a new tab, so that a rule that is not saved yet stays. */
export function AlertLinks({ alert, apart = false }: { alert: Alert; apart?: boolean }) {
  const { pathname, searchParams } = new URL(alert.link, location.origin);
  const search = { ...Object.fromEntries(searchParams), ...useZoneSearch() };
  return (
    <span className="flex gap-3 text-sm whitespace-nowrap">
      {alert.journey !== null && !apart && (
        <JourneyLink id={alert.journey} className="link py-1">
          Example journey
        </JourneyLink>
      )}
      {pathname !== "/alerts" && (
        <Link
          to={pathname as "/explore"}
          search={search}
          preload={false}
          className="link py-1"
          {...(apart && { target: "_blank" })}
        >
          {PAGE_NAMES[pathname] ?? "Open"}
        </Link>
      )}
    </span>
  );
}

/** The words of the server. Their further lines are a query and a caret, which must not wrap. */
export function Problem({ text }: { text: string }) {
  const [first = "", ...rest] = text.split("\n");
  return (
    <Notice tone="error">
      <DataBlock text={first} />
      {rest.length > 0 && (
        // The keyboard can scroll only what takes the focus.
        // oxlint-disable-next-line jsx-a11y/no-noninteractive-tabindex
        <pre tabIndex={0} className="mt-1 overflow-x-auto">
          <DataBlock text={rest.join("\n")} className="whitespace-pre!" />
        </pre>
      )}
    </Notice>
  );
}

export function Remarks({ notes }: { notes: readonly string[] }) {
  return [...new Set(notes)].map((note) => (
    <p key={note} className="text-sm text-warn">
      <DataLine text={note} />
    </p>
  ));
}
