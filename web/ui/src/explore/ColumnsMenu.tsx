// Which fields of the records are columns, and whether long messages wrap. It stands in the
// address.

import { Icon } from "../design/Icon";
import { Menu } from "../design/Menu";
import { DEFAULT_COLUMNS } from "../records/RecordsView";
import type { Scope } from "../scope/ScopeProvider";
import { visibleText } from "../text/visible";
import { useFields } from "./useFields";

interface ColumnsMenuProps {
  columns: readonly string[];
  wrap: boolean;
  go: Scope["go"];
}

export function ColumnsMenu({ columns, wrap, go }: ColumnsMenuProps) {
  const known = useFields().map((field) => field.name);
  const names = [...new Set([...columns, ...DEFAULT_COLUMNS, ...known])];
  const toggle = (name: string) => {
    const next = columns.includes(name)
      ? columns.filter((one) => one !== name)
      : [...columns, name];
    go({ cols: next.join(",") });
  };
  return (
    <>
      <button
        type="button"
        className="button"
        aria-pressed={wrap}
        onClick={() => go({ wrap: wrap ? "" : "1" })}
      >
        Wrap
      </button>
      <Menu
        label="Columns"
        align="right"
        button={
          <>
            <Icon name="columns" /> Columns
          </>
        }
      >
        {() => (
          <div className="max-h-80 w-64 overflow-y-auto p-1">
            {names
              .filter((name) => name !== "body")
              .map((name) => (
                <label key={name} className="menu-item cursor-pointer">
                  <input
                    type="checkbox"
                    checked={columns.includes(name)}
                    onChange={() => toggle(name)}
                  />
                  <bdi className="truncate">{visibleText(name)}</bdi>
                </label>
              ))}
          </div>
        )}
      </Menu>
    </>
  );
}
