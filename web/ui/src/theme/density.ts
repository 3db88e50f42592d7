// How close rows stand. The choice stands on the root element, where style sheets read it.

import { useSyncExternalStore } from "react";
import { store, stored } from "../session/stored";

export type Density = "normal" | "compact";

const STORAGE_KEY = "needle.density";
const listeners = new Set<() => void>();

let density: Density = stored(STORAGE_KEY) === "normal" ? "normal" : "compact";
document.documentElement.dataset["density"] = density;

export function setDensity(next: Density): void {
  density = next;
  document.documentElement.dataset["density"] = next;
  store(STORAGE_KEY, next);
  for (const listener of listeners) listener();
}

function subscribe(listener: () => void): () => void {
  listeners.add(listener);
  return () => listeners.delete(listener);
}

export function useDensity(): Density {
  return useSyncExternalStore(subscribe, () => density);
}

/** Height of a row of a list in pixels. */
export function useRowHeight(): number {
  return useDensity() === "compact" ? 26 : 32;
}
