// Dark, light, or what the system says. The choice stands on the root element; public/theme.js sets
// it before the first paint.

import { useSyncExternalStore } from "react";
import { store } from "../session/stored";

export type Theme = "system" | "light" | "dark";

const STORAGE_KEY = "needle.theme";
const listeners = new Set<() => void>();

export function currentTheme(): Theme {
  const set = document.documentElement.dataset["theme"];
  return set === "dark" || set === "light" ? set : "system";
}

export function setTheme(theme: Theme): void {
  if (theme === "system") delete document.documentElement.dataset["theme"];
  else document.documentElement.dataset["theme"] = theme;
  store(STORAGE_KEY, theme === "system" ? null : theme);
  for (const listener of listeners) listener();
}

/** Calls back whenever the colours change, by choice or by the system. */
export function onThemeChange(listener: () => void): () => void {
  const system = matchMedia("(prefers-color-scheme: dark)");
  listeners.add(listener);
  system.addEventListener("change", listener);
  return () => {
    listeners.delete(listener);
    system.removeEventListener("change", listener);
  };
}

export function useTheme(): Theme {
  return useSyncExternalStore(onThemeChange, currentTheme);
}

/** What a CSS colour comes to in the present theme: a canvas knows no variables. */
export function resolvedColor(color: string): string {
  const probe = document.createElement("span");
  probe.style.color = color;
  document.body.append(probe);
  const value = getComputedStyle(probe).color;
  probe.remove();
  return value;
}

export const tokenColor = (name: string): string => resolvedColor(`var(--${name})`);
