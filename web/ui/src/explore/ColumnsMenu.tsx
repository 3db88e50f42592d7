// Chooses the fields that are columns of a list.

import { useState } from "react";
import { Icon } from "../design/Icon";
import { Menu } from "../design/Menu";
import { visibleText } from "../text/visible";
import type { ColumnChoice } from "./useColumnChoice";
import { useFields } from "./useFields";

export function ColumnsMenu({ choice }: { choice: ColumnChoice }) {
  return (
    <Menu
      label="Columns"
      align="right"
      button={
        <>
          <Icon name="columns" />
          <span className="max-sm:sr-only">Columns</span>
        </>
      }
    >
      {() => <FieldList {...choice} />}
    </Menu>
  );
}

const focusOnce = (input: HTMLInputElement | null) => input?.focus();

function FieldList({ names, defaults, toggle, reset }: ColumnChoice) {
  const [typed, setTyped] = useState("");
  // The columns at the time of opening come first, so that no line moves below the pointer.
  const [first] = useState([...names, ...defaults]);
  // The parameter `fields` separates names with commas.
  const known = useFields().flatMap(({ name }) => (name.includes(",") ? [] : [name]));
  const offered = [...new Set([...first, ...known])].filter(
    (name) => name !== "body" && name.toLowerCase().includes(typed.trim().toLowerCase()),
  );
  return (
    <div className="w-56 p-1 sm:w-72">
      <input
        className="field mb-1 w-full"
        ref={focusOnce}
        aria-label="Find a field"
        placeholder="Find a field"
        value={typed}
        onChange={(event) => setTyped(event.target.value)}
      />
      <div className="max-h-72 overflow-y-auto">
        {offered.map((name) => (
          <label key={name} className="menu-item cursor-pointer">
            <input type="checkbox" checked={names.includes(name)} onChange={() => toggle(name)} />
            <bdi className="truncate">{visibleText(name)}</bdi>
          </label>
        ))}
        {offered.length === 0 && (
          <p className="px-2 py-1.5 text-sm text-muted">No record of this time has such a field.</p>
        )}
      </div>
      {reset && (
        <button type="button" className="menu-item text-muted" onClick={reset}>
          Reset to the defaults
        </button>
      )}
    </div>
  );
}
