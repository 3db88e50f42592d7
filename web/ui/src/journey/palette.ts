// The colours of the canvas, read from the CSS tokens once per theme.

import { SLOT_COUNT, slotColor } from "../services/color";
import { resolvedColor, tokenColor } from "../theme/theme";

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

export function readPalette(): Palette {
  return {
    services: Array.from({ length: SLOT_COUNT }, (_, slot) => resolvedColor(slotColor(slot))),
    text: tokenColor("text"),
    muted: tokenColor("muted"),
    faint: tokenColor("faint"),
    line: tokenColor("line"),
    lineStrong: tokenColor("line-strong"),
    surface: tokenColor("surface"),
    sunken: tokenColor("sunken"),
    accent: tokenColor("accent"),
    thread: tokenColor("thread"),
    error: tokenColor("error-bar"),
    warn: tokenColor("warn"),
    font: getComputedStyle(document.body).fontFamily,
  };
}
