// What is folded: at first by what matters, then by the reader. The reader's changes stand in the
// address, and are kept when the journey is loaded again.

import { useCallback, useMemo, useRef, useState } from "react";
import { findAlike } from "./alike";
import type { JourneyModel } from "./model";
import {
  groupOfRow,
  initialCollapse,
  reveal,
  shownDepths,
  stepLevel,
  visibleRows,
  type Folding,
  type LogMode,
} from "./rows";

export interface Fold extends Folding {
  rows: Int32Array;
  /** How far each node is indented. */
  depths: Uint16Array;
  /** Of a node or a group. */
  toggle: (row: number, open?: boolean) => void;
  step: (direction: "collapse" | "expand") => void;
  reveal: (row: number) => void;
}

/** More changes than this would make an address that nobody can send. */
const CHANGES_MAX = 60;

/** Changes against the first state: `-id` folded, `+id` unfolded, `*id` a group unfolded. */
function changesOf(model: JourneyModel, first: Uint8Array, folding: Folding): string {
  const changes: string[] = [];
  for (let node = 0; node < model.count && changes.length <= CHANGES_MAX; node += 1) {
    if (first[node] !== folding.collapsed[node])
      changes.push(`${folding.collapsed[node] ? "-" : "+"}${model.ids[node]}`);
  }
  for (const group of folding.openGroups) changes.push(`*${model.ids[group]}`);
  return changes.length > CHANGES_MAX ? "" : changes.join("~");
}

function apply(
  model: JourneyModel,
  first: Uint8Array,
  text: string,
): Pick<Folding, "collapsed" | "openGroups"> {
  const collapsed = first.slice();
  const openGroups = new Set<number>();
  if (text === "") return { collapsed, openGroups };
  const places = new Map(text.split("~").map((change) => [change.slice(1), change[0]]));
  model.ids.forEach((id, node) => {
    const change = places.get(id);
    if (change === "*") openGroups.add(node);
    else if (change !== undefined) collapsed[node] = change === "-" ? 1 : 0;
  });
  return { collapsed, openGroups };
}

export function useFold(
  model: JourneyModel,
  logMode: LogMode,
  address: string,
  onChange: (address: string) => void,
): Fold {
  const alike = useMemo(() => findAlike(model), [model]);
  const first = useMemo(() => initialCollapse(model), [model]);
  const [own, setOwn] = useState<{
    model: JourneyModel;
    folding: Pick<Folding, "collapsed" | "openGroups">;
  } | null>(null);
  // A journey that is loaded again has other indexes: its state is read from the address.
  const state = useMemo(
    () => (own?.model === model ? own.folding : apply(model, first, address)),
    [own, model, first, address],
  );
  const folding = useMemo<Folding>(() => ({ ...state, alike }), [state, alike]);
  const rows = useMemo(() => visibleRows(model, folding, logMode), [model, folding, logMode]);
  const depths = useMemo(() => shownDepths(model, folding), [model, folding]);
  const latest = useRef({ model, folding, first, onChange });
  latest.current = { model, folding, first, onChange };

  const set = useCallback((change: Partial<Folding>) => {
    const now = latest.current;
    const next = { ...now.folding, ...change };
    now.folding = next;
    setOwn({ model: now.model, folding: next });
    now.onChange(changesOf(now.model, now.first, next));
  }, []);
  const toggle = useCallback(
    (row: number, open?: boolean) => {
      const { folding: now } = latest.current;
      const group = groupOfRow(row);
      if (group !== null) {
        const openGroups = new Set(now.openGroups);
        if (open ?? !openGroups.has(group)) openGroups.add(group);
        else openGroups.delete(group);
        return set({ openGroups });
      }
      const collapsed = now.collapsed.slice();
      collapsed[row] = open === undefined ? 1 - (collapsed[row] ?? 0) : open ? 0 : 1;
      return set({ collapsed });
    },
    [set],
  );
  const step = useCallback(
    (direction: "collapse" | "expand") =>
      set({ collapsed: stepLevel(latest.current.model, latest.current.folding, direction) }),
    [set],
  );
  const revealRow = useCallback(
    (row: number) => set(reveal(latest.current.model, latest.current.folding, row)),
    [set],
  );
  return { ...folding, rows, depths, toggle, step, reveal: revealRow };
}
