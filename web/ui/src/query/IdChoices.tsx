// Several ids fit what was typed: which one is meant?

import { useEffect, useRef } from "react";
import type { IdsInText } from "../api";
import { useHotkeys } from "../keys/hotkeys";
import { counted } from "../text/counted";
import { visibleText } from "../text/visible";

interface IdChoicesProps extends IdsInText {
  onOpen: (id: string) => void;
  onSearch: () => void;
  close: () => void;
}

/** What tells an id from the others. */
function about({ records, kind, service }: IdsInText["ids"][number]): string {
  return [records && counted(records, "record"), kind, service].filter(Boolean).join(" · ");
}

export function IdChoices({ ids, more, onOpen, onSearch, close }: IdChoicesProps) {
  const first = useRef<HTMLButtonElement>(null);
  useEffect(() => first.current?.focus(), []);
  useHotkeys({ Escape: close });
  return (
    <div
      role="dialog"
      aria-label="IDs found"
      className="pop absolute inset-x-0 top-full z-50 mt-1 max-h-[70vh] overflow-y-auto p-1"
    >
      <p className="px-2 py-1 text-sm text-muted">
        {more ? `${ids.length} of the IDs that fit` : `${ids.length} IDs fit`}
      </p>
      {ids.map((one, i) => (
        <button
          key={one.id}
          ref={i === 0 ? first : null}
          type="button"
          className="menu-item justify-between"
          onClick={() => {
            close();
            onOpen(one.id);
          }}
        >
          <bdi className="truncate font-mono">{visibleText(one.id)}</bdi>
          <span className="max-w-[45%] shrink-0 truncate text-xs text-muted">
            {visibleText(about(one))}
          </span>
        </button>
      ))}
      <button type="button" className="menu-item text-muted" onClick={onSearch}>
        Search for the text instead
      </button>
    </div>
  );
}
