// One field of a record, with what can be done with it: filter, show as a column, copy, and follow
// the links that the settings give it.

import { useQuery } from "@tanstack/react-query";
import { createContext, use, type ReactNode } from "react";
import { uiSettings, type LogOrSpan } from "../api";
import { CopyButton } from "../design/Copy";
import { Icon, type IconName } from "../design/Icon";
import { condition } from "../query/edit";
import { visibleText } from "../text/visible";
import { DataBlock } from "./Data";
import { addressOf } from "./links";

export type Filter = (added: string) => void;

/** The columns of the list in which a record is opened, if the reader can choose them. */
export const ListColumns = createContext<{
  names: readonly string[];
  toggle: (name: string) => void;
} | null>(null);

interface FieldProps {
  record: LogOrSpan;
  name: string;
  value: string;
  /** The name of the field in the query language; without it there is no filter. */
  query?: string | undefined;
  /** The names by which links of the settings mean this field. */
  keys?: readonly string[];
  /** Whether the value stands below the name, at full width. */
  isWide?: boolean;
  onFilter: Filter;
  children?: ReactNode;
}

const FILTERED_LENGTH_MAX = 500;

export function Field(props: FieldProps) {
  const { record, name, value, query, keys, isWide = false, onFilter, children } = props;
  const columns = use(ListColumns);
  const field = query ?? null;
  const width = isWide ? "col-span-2" : "";
  return (
    <div className="group/field relative grid min-h-7 grid-cols-[minmax(96px,min(38%,240px))_1fr] items-start gap-x-3 px-2.5 py-0.5 hover:bg-hover pointer-coarse:grid-cols-[1fr_auto]">
      <dt
        className={`data py-0.5 font-mono text-sm text-muted pointer-coarse:col-span-2 pointer-coarse:pb-0 pointer-coarse:text-xs ${width}`}
      >
        {visibleText(name)}
      </dt>
      <dd className={`data min-w-0 py-0.5 font-mono text-sm ${width}`}>
        {children ?? <DataBlock text={value} />}
        {keys && <ToolLinks record={record} keys={keys} value={value} />}
      </dd>
      <dd className="absolute top-0.5 right-1 flex rounded-md bg-hover opacity-0 group-focus-within/field:opacity-100 group-hover/field:opacity-100 pointer-coarse:static pointer-coarse:bg-transparent pointer-coarse:opacity-100">
        {field !== null && value.length < FILTERED_LENGTH_MAX && (
          <>
            <Action
              icon="plus"
              label={`Filter for ${name}`}
              act={() => onFilter(condition(field, value))}
            />
            <Action
              icon="minus"
              label={`Exclude ${name}`}
              act={() => onFilter(condition(field, value, true))}
            />
          </>
        )}
        {field !== null && columns && (
          <Action
            icon="columns"
            label={`${columns.names.includes(field) ? "Remove" : "Add"} the column ${name}`}
            act={() => columns.toggle(field)}
          />
        )}
        <CopyButton text={value} label={`Copy ${visibleText(name)}`} />
      </dd>
    </div>
  );
}

function ToolLinks(props: { record: LogOrSpan; keys: readonly string[]; value: string }) {
  const links = useQuery(uiSettings).data?.links.filter(({ field }) => props.keys.includes(field));
  if (!links?.length) return null;
  return (
    <span className="flex flex-wrap gap-x-3 font-sans">
      {links.map((link) => {
        const href = addressOf(link, props.value, props.record);
        if (href === null) return null;
        return (
          <a
            key={`${link.title} ${link.url}`}
            href={href}
            target="_blank"
            rel="noopener noreferrer"
            className="link inline-flex min-h-6 items-center gap-1"
          >
            <Icon name="link" size={12} /> {visibleText(link.title)}
          </a>
        );
      })}
    </span>
  );
}

function Action({ icon, label, act }: { icon: IconName; label: string; act: () => void }) {
  return (
    <button
      type="button"
      className="icon-button size-6"
      aria-label={visibleText(label)}
      title={visibleText(label)}
      onClick={act}
    >
      <Icon name={icon} size={13} />
    </button>
  );
}
