// Chooses one field from a list that can be searched.

import { useState, type KeyboardEvent } from "react";
import { Icon } from "../design/Icon";
import { Menu } from "../design/Menu";
import { visibleText } from "../text/visible";

interface FieldListProps {
  names: readonly string[];
  /** The words for choosing no field, if that is offered. Its name is empty. */
  none?: string;
  onChoose: (name: string) => void;
}

interface FieldMenuProps extends FieldListProps {
  label: string;
  /** The text of the button. */
  shown: string;
}

export function FieldMenu({ label, shown, onChoose, ...list }: FieldMenuProps) {
  const button = (
    <>
      <bdi className="max-w-48 truncate">{visibleText(shown)}</bdi>
      <Icon name="down" size={12} />
    </>
  );
  return (
    <Menu label={label} button={button}>
      {(close) => (
        <FieldList
          {...list}
          onChoose={(name) => {
            close();
            onChoose(name);
          }}
        />
      )}
    </Menu>
  );
}

const focusOnce = (input: HTMLInputElement | null) => input?.focus();
const reveal = (list: HTMLDivElement | null) => void list?.scrollIntoView({ block: "nearest" });

function FieldList({ names, none, onChoose }: FieldListProps) {
  const [typed, setTyped] = useState("");
  const wanted = typed.trim().toLowerCase();
  const found = names.filter((name) => name.toLowerCase().includes(wanted));
  const offered = none && wanted === "" ? ["", ...found] : found;
  const onKeyDown = (event: KeyboardEvent<HTMLInputElement>) => {
    if (event.key !== "Enter" && event.key !== "ArrowDown") return;
    event.preventDefault();
    const first = event.currentTarget.parentElement?.querySelector("button");
    if (event.key === "Enter") first?.click();
    else first?.focus();
  };
  return (
    <div ref={reveal} className="w-52 p-1">
      <input
        className="field mb-1 w-full"
        ref={focusOnce}
        aria-label="Find a field"
        placeholder="Find a field"
        value={typed}
        onChange={(event) => setTyped(event.target.value)}
        onKeyDown={onKeyDown}
      />
      <div className="max-h-64 overflow-y-auto">
        {offered.map((name) => (
          <button
            key={name}
            type="button"
            className="menu-item h-auto min-h-7 py-1"
            onClick={() => onChoose(name)}
          >
            <bdi className="text-left wrap-anywhere whitespace-normal">
              {visibleText(name) || none}
            </bdi>
          </button>
        ))}
        {offered.length === 0 && (
          <p className="px-2 py-1.5 text-sm text-muted">No such field. Try a part of its name.</p>
        )}
      </div>
    </div>
  );
}
