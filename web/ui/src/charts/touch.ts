// Selects a time by dragging a finger. uPlot itself listens to the mouse only.

import type uPlot from "uplot";

const DRAG_PIXELS_MIN = 8;

export function selectByTouch(u: uPlot): void {
  const { over } = u;
  let start: number | null = null;
  const xOf = (event: PointerEvent) =>
    Math.min(over.clientWidth, Math.max(0, event.clientX - over.getBoundingClientRect().left));
  const select = (event: PointerEvent, isDone: boolean) => {
    if (start === null) return;
    const [left, width] = [Math.min(start, xOf(event)), Math.abs(start - xOf(event))];
    if (width >= DRAG_PIXELS_MIN)
      u.setSelect({ left, width, top: 0, height: over.clientHeight }, isDone);
    if (isDone) start = null;
  };
  over.addEventListener("pointerdown", (event) => {
    start = event.pointerType === "touch" && event.isPrimary ? xOf(event) : null;
  });
  over.addEventListener("pointermove", (event) => select(event, false));
  over.addEventListener("pointerup", (event) => select(event, true));
  // The browser takes over a finger that scrolls the page.
  over.addEventListener("pointercancel", () => {
    start = null;
    u.setSelect({ left: 0, width: 0, top: 0, height: 0 }, false);
  });
}
