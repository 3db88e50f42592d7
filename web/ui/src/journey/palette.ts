// The colours of the canvas, read from the CSS tokens once per theme.

import { SLOT_COUNT, slotColor } from "../services/color";

export interface Palette {
  services: string[];
  text: string;
  muted: string;
  faint: string;
  line: string;
  lineStrong: string;
  surface: string;
  sunken: string;
  accent: string;
  thread: string;
  error: string;
  warn: string;
  font: string;
}

/** What a mixed colour comes to: a canvas knows no variables. */
function resolved(color: string): string {
  const probe = document.createElement("span");
  probe.style.color = color;
  document.body.append(probe);
  const value = getComputedStyle(probe).color;
  probe.remove();
  return value;
}

export function readPalette(): Palette {
  const style = getComputedStyle(document.documentElement);
  const token = (name: string) => style.getPropertyValue(name).trim();
  return {
    services: Array.from({ length: SLOT_COUNT }, (_, slot) => resolved(slotColor(slot))),
    text: token("--text"),
    muted: token("--muted"),
    faint: token("--faint"),
    line: token("--line"),
    lineStrong: token("--line-strong"),
    surface: token("--surface"),
    sunken: token("--sunken"),
    accent: token("--accent"),
    thread: token("--thread"),
    error: token("--error-bar"),
    warn: token("--warn"),
    font: getComputedStyle(document.body).fontFamily,
  };
}
