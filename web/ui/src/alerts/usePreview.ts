// Fetches the preview of a rule page by page, until it is whole, fails or is stopped.

import { useEffect, useRef, useState } from "react";
import { previewAlertRule, type Alert } from "../api";
import { ruleOf, type Draft } from "./draft";

export const RANGES = [
  { value: "1h", label: "Last hour", millis: 3_600_000 },
  { value: "1d", label: "Last day", millis: 86_400_000 },
  { value: "7d", label: "Last 7 days", millis: 604_800_000 },
] as const;

type Range = (typeof RANGES)[number];

export interface PreviewRun {
  /** The form and the range that it is about. */
  subject: string;
  /** In milliseconds since the epoch. */
  times: readonly [number, number];
  state: "running" | "done" | "stopped";
  /** The last to end first. */
  alerts: readonly Alert[];
  progress: number;
  notes: readonly string[];
  partial: boolean;
  problem: string | null;
}

export function usePreview(draft: Draft) {
  const [range, setRange] = useState<Range>(RANGES[0]);
  const [run, setRun] = useState<PreviewRun | null>(null);
  const running = useRef<AbortController>(null);
  useEffect(() => () => running.current?.abort(), []);
  // The name changes no alert, and is often typed last.
  const subject = JSON.stringify([range.value, { ...draft, name: "" }]);
  const start = () => {
    running.current?.abort();
    running.current = new AbortController();
    const now = Date.now();
    const first = { subject, times: [now - range.millis, now] as const };
    void follow(draft, first, running.current.signal, setRun);
  };
  const stop = () => {
    running.current?.abort();
    setRun((last) => (last?.state === "running" ? { ...last, state: "stopped" } : last));
  };
  return { range, setRange, run, isStale: run !== null && run.subject !== subject, start, stop };
}

async function follow(
  draft: Draft,
  first: Pick<PreviewRun, "subject" | "times">,
  signal: AbortSignal,
  show: (run: PreviewRun) => void,
): Promise<void> {
  const nothing = { alerts: [], progress: 0, notes: [], partial: false, problem: null };
  let run: PreviewRun = { ...first, ...nothing, state: "running" };
  show(run);
  try {
    const rule = ruleOf({ ...draft, name: draft.name.trim() || "preview" });
    const [start = null, end = null] = run.times.map((time) => new Date(time).toISOString());
    let cursor: string | null = null;
    while (run.state === "running") {
      const page = await previewAlertRule({ rule, start, end, cursor }, signal);
      if (signal.aborted) return;
      cursor = page.next_cursor;
      run = {
        subject: run.subject,
        times: run.times,
        problem: null,
        state: cursor === null ? "done" : "running",
        alerts: page.alerts.toReversed().concat(run.alerts),
        progress: page.progress,
        notes: [...new Set([...run.notes, ...page.notes])],
        partial: run.partial || page.partial,
      };
      show(run);
    }
  } catch (error) {
    if (!signal.aborted) show({ ...run, state: "stopped", problem: (error as Error).message });
  }
}
