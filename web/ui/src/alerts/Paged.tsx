// The first items of a long list, the number of all, and a button for more.

import { useRef, useState, type ReactNode } from "react";
import { counted } from "../text/counted";

const STEP = 100;

interface PagedProps<Item> {
  items: readonly Item[];
  first: number;
  noun: string;
  className?: string;
  /** An `li` with its key. */
  children: (item: Item) => ReactNode;
}

export function Paged<Item>({ items, first, noun, className, children }: PagedProps<Item>) {
  const [shown, setShown] = useState(first);
  const list = useRef<HTMLUListElement>(null);
  const more = Math.min(STEP, items.length - shown);
  return (
    <>
      <ul ref={list} tabIndex={-1} className={`outline-none ${className ?? ""}`}>
        {items.slice(0, shown).map((item) => children(item))}
      </ul>
      {more > 0 && (
        <p className="alert-more">
          {shown.toLocaleString("en")} of {counted(items.length, noun)}
          <button
            type="button"
            className="button"
            onClick={() => {
              // The button is about to go, and the focus must not.
              if (shown + more === items.length) list.current?.focus({ preventScroll: true });
              setShown(shown + STEP);
            }}
          >
            Show {more} more
          </button>
        </p>
      )}
    </>
  );
}
