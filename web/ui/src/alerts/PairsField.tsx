// The labels or the annotations of a rule: names with values.

import { useRef } from "react";
import { flushSync } from "react-dom";
import { Icon } from "../design/Icon";
import type { Pair } from "./draft";

interface PairsFieldProps {
  noun: string;
  pairs: readonly Pair[];
  readOnly: boolean;
  onChange: (pairs: readonly Pair[]) => void;
}

export function PairsField({ noun, pairs, readOnly, onChange }: PairsFieldProps) {
  const group = useRef<HTMLFieldSetElement>(null);
  const changeAndFocus = (changed: readonly Pair[], selector: string) => {
    flushSync(() => onChange(changed));
    [...(group.current?.querySelectorAll<HTMLElement>(selector) ?? [])].at(-1)?.focus();
  };
  if (readOnly && pairs.length === 0) return null;
  return (
    <fieldset ref={group} className="min-w-0 space-y-1.5">
      <legend className="text-sm font-medium capitalize">{noun}s</legend>
      {pairs.map(([name, value], i) => (
        // A name changes with every key.
        // oxlint-disable-next-line react/no-array-index-key
        <div key={i} className="flex items-start gap-1.5">
          <input
            className="field w-1/3 min-w-0 font-mono"
            aria-label={`Name of ${noun} ${i + 1}`}
            placeholder="name"
            autoCapitalize="off"
            spellCheck={false}
            readOnly={readOnly}
            value={name}
            onChange={(event) => onChange(pairs.with(i, [event.target.value, value]))}
          />
          {/* An input would drop the line breaks of a value. */}
          <textarea
            className="field field-sizing-content h-auto min-w-0 flex-1 resize-none py-1.5"
            aria-label={`Value of ${noun} ${i + 1}`}
            placeholder="value"
            rows={value.split("\n").length}
            readOnly={readOnly}
            value={value}
            onChange={(event) => onChange(pairs.with(i, [name, event.target.value]))}
          />
          {!readOnly && (
            <button
              type="button"
              className="icon-button"
              aria-label={`Remove ${noun} ${i + 1}`}
              onClick={() => changeAndFocus(pairs.toSpliced(i, 1), "button")}
            >
              <Icon name="close" />
            </button>
          )}
        </div>
      ))}
      {!readOnly && (
        <button
          type="button"
          className="button"
          onClick={() => changeAndFocus([...pairs, ["", ""]], "input")}
        >
          <Icon name="plus" /> Add {noun}
        </button>
      )}
    </fieldset>
  );
}
