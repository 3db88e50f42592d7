// The suggestions below the query box, each with its meaning or its number of records.

import { visibleText } from "../text/visible";
import type { Completion } from "./useCompletion";

export const SUGGESTIONS_ID = "suggestions";

export function suggestionId(index: number): string {
  return `${SUGGESTIONS_ID}-${index}`;
}

function reveal(option: HTMLElement | null): void {
  option?.scrollIntoView({ block: "nearest" });
}

/** `enter` is what the key Enter does. */
export function SuggestionList(props: Completion & { enter?: string }) {
  const { suggestions, chosen, take, enter = "search" } = props;
  if (suggestions.length === 0) return null;
  return (
    <div className="pop absolute inset-x-0 top-full z-50 mt-1 max-w-xl p-1">
      <div
        id={SUGGESTIONS_ID}
        role="listbox"
        aria-label="Suggestions"
        tabIndex={-1}
        className="max-h-80 overflow-y-auto"
        onPointerDown={(event) => event.preventDefault()}
      >
        {suggestions.map((one, i) => (
          // The box keeps the focus and takes the keys.
          // oxlint-disable-next-line jsx-a11y/click-events-have-key-events, jsx-a11y/interactive-supports-focus
          <div
            key={one.text}
            ref={i === chosen ? reveal : undefined}
            id={suggestionId(i)}
            role="option"
            aria-selected={i === chosen}
            className={`menu-item cursor-pointer justify-between gap-4 font-mono ${i === chosen ? "bg-accent-soft text-accent-strong" : ""}`}
            onClick={() => take(one)}
          >
            <bdi className="max-w-4/5 shrink-0 truncate">{visibleText(one.label) || '""'}</bdi>
            <span className="truncate font-sans text-xs text-muted tabular-nums">{one.about}</span>
          </div>
        ))}
      </div>
      <p aria-hidden="true" className="px-2 pt-1 pb-0.5 text-xs text-faint max-sm:hidden">
        ↑↓ select · Tab insert · Enter {enter}
      </p>
    </div>
  );
}
