// Makes the row links of a plain list or table one stop for the Tab key. The arrow keys move.

import { useEffect, useRef } from "react";
import { moveFocus } from "./moveFocus";

const LINKS = ".row-link";

/** Returns the properties of the element around the rows. */
export function useOneTabStop<Group extends HTMLElement>() {
  const ref = useRef<Group>(null);
  const mark = () => {
    const links = [...(ref.current?.querySelectorAll<HTMLElement>(LINKS) ?? [])];
    const stop = links.find((link) => link === document.activeElement) ?? links[0];
    for (const link of links) link.tabIndex = link === stop ? 0 : -1;
  };
  // Any render may bring other rows.
  useEffect(mark);
  return {
    ref,
    onFocus: mark,
    onKeyDown: (event: React.KeyboardEvent<Group>) => moveFocus(event, LINKS),
  };
}
