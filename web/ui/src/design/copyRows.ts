// Copies each selected row of a list as one line. A browser would give each cell a line.

import type { ClipboardEvent } from "react";

const ROWS = ".table-row, .table-row-narrow, .record-line";

export function copyRows(event: ClipboardEvent<HTMLElement>): void {
  const selection = getSelection();
  if (!selection || selection.isCollapsed) return;
  const range = selection.getRangeAt(0);
  const selectedIn = (parent: Element, selector: string) =>
    [...parent.querySelectorAll<HTMLElement>(selector)].filter(
      (one) => selectedText(range, one) !== "",
    );

  // What is selected in an unfolded row keeps its lines.
  if (selectedIn(event.currentTarget, ".table-detail").length > 0) return;
  const rows = selectedIn(event.currentTarget, ROWS).map((row) => selectedIn(row, ":scope > *"));

  // A part of one cell is copied as it is.
  const [first, second] = rows.flat();
  if (!first || (!second && selectedText(range, first) !== first.textContent)) return;

  const lines = rows.map((cells) => cells.map(wholeText).join(" "));
  event.clipboardData.setData("text/plain", lines.join("\n"));
  event.preventDefault();
}

function selectedText(range: Range, element: Element): string {
  if (!range.intersectsNode(element)) return "";
  const part = new Range();
  part.selectNodeContents(element);
  if (element.contains(range.startContainer))
    part.setStart(range.startContainer, range.startOffset);
  if (element.contains(range.endContainer)) part.setEnd(range.endContainer, range.endOffset);
  return part.toString();
}

/** An element that shows only a part of its text has all of it in `data-whole`. */
function wholeText(node: Node): string {
  if (!(node instanceof HTMLElement)) return node.textContent ?? "";
  if (node.dataset["whole"] !== undefined) return node.dataset["whole"];
  if (!node.querySelector("[data-whole]")) return node.innerText.replaceAll(/\s*\n\s*/g, " ");
  return [...node.childNodes].map(wholeText).filter(Boolean).join(" ");
}
