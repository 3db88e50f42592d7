// The forms of a panel, and edits of a list of panels.

import type { Panel } from "../api";

export const FORMS = [
  { value: "chart", label: "Chart" },
  { value: "table", label: "Table" },
  { value: "number", label: "Number" },
] as const;

const contentOf = ({ title, query, show }: Panel) => JSON.stringify([title, query, show]);

/** Panels have no ids. A key is the content, and a count among equal panels. */
export function keysOf(panels: readonly Panel[]): string[] {
  const contents = panels.map(contentOf);
  return contents.map(
    (content, i) => `${content} ${contents.slice(0, i).filter((one) => one === content).length}`,
  );
}

/** Puts a panel in the place of another. If that one is gone, the panel is added at the end. */
export function withPanel(panels: readonly Panel[], panel: Panel, replaced?: string): Panel[] {
  const index = keysOf(panels).indexOf(replaced ?? "");
  return index < 0 ? [...panels, panel] : panels.with(index, panel);
}

export function withoutPanel(panels: readonly Panel[], key: string): Panel[] {
  const keys = keysOf(panels);
  return panels.filter((_, i) => keys[i] !== key);
}

export function withPanelMoved(panels: readonly Panel[], key: string, by: 1 | -1): Panel[] {
  const index = keysOf(panels).indexOf(key);
  const [one, other] = [panels[index], panels[index + by]];
  return one && other ? panels.with(index, other).with(index + by, one) : [...panels];
}
