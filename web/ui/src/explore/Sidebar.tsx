// The fields of the matches and their values: to narrow the query, and to choose the columns.

import { useState } from "react";
import type { Facet, Field } from "../api";
import { Icon } from "../design/Icon";
import { moveFocus } from "../design/moveFocus";
import { Failure } from "../design/Notice";
import { useSettled } from "../design/useSettled";
import { store, storedTexts } from "../session/stored";
import { visibleText } from "../text/visible";
import { SidebarField } from "./SidebarField";
import type { ColumnChoice } from "./useColumnChoice";
import { useFacets } from "./useFacets";

/** They are open at first, in the order in which people ask. */
const USUAL_FIELDS = ["service", "level", "status", "name", "version", "env", "host"];
/** `body` is the message. */
const UNLISTED = new Set(["body"]);
const STORAGE_KEY = "needle.facets";
/** The server takes no more names. */
const NAMES_MAX = 32;
const FIRST_VALUES = 6;
const FOUND_VALUES = 24;
const FIRST_FIELDS = 100;

interface SidebarProps {
  /** Whether it covers the list on a narrow screen. */
  isOpen: boolean;
  /** The columns of the view, if it has any. */
  columns: ColumnChoice | null;
}

export function Sidebar({ isOpen, columns }: SidebarProps) {
  const [typed, setTyped] = useState("");
  const [fieldsShown, setFieldsShown] = useState(FIRST_FIELDS);
  const open = useOpenFields();
  const all = useFacets({ names: open.names, limit: open.limit });
  const wanted = typed.trim().toLowerCase();
  const find = useSettled(wanted);
  const found = useFacets({ names: USUAL_FIELDS, find, limit: FOUND_VALUES });

  const entries = entriesOf({
    fields: all.answer?.fields ?? [],
    facets: all.answer?.facets ?? [],
    found: wanted === "" ? [] : (found.answer?.facets ?? []),
    wanted,
  });
  const isFinding = wanted !== "" && (find !== wanted || found.isFetching);
  const error = all.error ?? (wanted === "" ? null : found.error);
  return (
    <aside
      aria-label="Fields"
      className="sidebar"
      data-open={isOpen}
      aria-busy={all.isStale || isFinding}
    >
      <input
        type="search"
        className="field m-2 flex-none"
        aria-label="Find a field or value"
        placeholder="Find a field or value"
        value={typed}
        onChange={(event) => setTyped(event.target.value)}
      />
      {/* oxlint-disable-next-line jsx-a11y/no-static-element-interactions */}
      <div className="sidebar-list" onKeyDown={(event) => moveFocus(event, ".row-link")}>
        {columns && wanted === "" && <Columns {...columns} />}
        {error && <Failure error={error} />}
        {entries.slice(0, fieldsShown).map(({ name, count, facet, matches }, i) => {
          // Opening a field that was found by its name shows all of its values.
          const showsMatches = matches !== undefined && !(open.has(name) && hasText(name, wanted));
          return (
            <SidebarField
              key={name}
              name={name}
              count={count}
              isOpen={showsMatches || open.has(name)}
              facet={showsMatches ? matches : facet}
              limit={showsMatches ? FOUND_VALUES : open.limitOf(name)}
              isFiltered={showsMatches}
              isStale={showsMatches ? found.isStale : all.isStale}
              isLoading={all.isFetching}
              isStop={i === 0}
              columns={columns}
              onToggle={() => open.toggle(name)}
              onMore={() => open.showMore(name)}
            />
          );
        })}
        {entries.length > fieldsShown && (
          <button
            type="button"
            className="sidebar-more"
            onClick={() => setFieldsShown(fieldsShown * 4)}
          >
            More fields
          </button>
        )}
        {wanted !== "" && entries.length === 0 && !isFinding && (
          <p className="px-2 text-sm text-muted">No field or value of the matches has this text.</p>
        )}
        {all.answer?.more && (
          <p className="px-2 text-xs text-muted">
            The matches have more fields than can be listed.
          </p>
        )}
      </div>
    </aside>
  );
}

/** Which fields show their values, and how many. The browser keeps those that the reader opens. */
function useOpenFields() {
  const [opened, setOpened] = useState(() => storedTexts(STORAGE_KEY));
  const [closed, setClosed] = useState<readonly string[]>([]);
  const [limits, setLimits] = useState<ReadonlyMap<string, number>>(new Map());
  const own = opened.slice(USUAL_FIELDS.length - NAMES_MAX);
  const names = [...new Set([...USUAL_FIELDS, ...own])];
  const has = (name: string) => names.includes(name) && !closed.includes(name);
  const limitOf = (name: string) => limits.get(name) ?? FIRST_VALUES;

  const toggle = (name: string) => {
    const toggled = (list: readonly string[]) =>
      list.includes(name) ? list.filter((one) => one !== name) : [...list, name];
    if (USUAL_FIELDS.includes(name)) return setClosed(toggled(closed));
    setOpened(toggled(own));
    store(STORAGE_KEY, JSON.stringify(toggled(own)));
  };
  return {
    names,
    limit: Math.max(FIRST_VALUES, ...limits.values()),
    has,
    limitOf,
    toggle,
    showMore: (name: string) => setLimits(new Map(limits).set(name, limitOf(name) * 4)),
  };
}

interface Answers {
  fields: readonly Field[];
  facets: readonly Facet[];
  /** The values that have the wanted text. */
  found: readonly Facet[];
  wanted: string;
}

const hasText = (name: string, wanted: string) => name.toLowerCase().includes(wanted);

/** Returns the fields to list: the usual ones that have values, and then all others by name. */
function entriesOf({ fields, facets, found, wanted }: Answers) {
  const counts = new Map(fields.map(({ name, count }) => [name, count]));
  const facetOf = new Map(facets.map((facet) => [facet.name, facet]));
  const matchesOf = new Map(found.map((facet) => [facet.name, facet]));
  const usual = USUAL_FIELDS.filter((name) => facetOf.has(name));

  // The server separates names with commas.
  const others = [...counts.keys(), ...facetOf.keys(), ...matchesOf.keys()]
    .filter((name) => !UNLISTED.has(name) && !name.includes(","))
    .toSorted((a, b) => a.localeCompare(b, "en"));
  return [...new Set([...usual, ...others])]
    .filter((name) => hasText(name, wanted) || matchesOf.has(name))
    .map((name) => ({
      name,
      count: counts.get(name),
      facet: facetOf.get(name),
      matches: matchesOf.get(name),
    }));
}

function Columns({ names, toggle, reset }: ColumnChoice) {
  return (
    <section aria-label="Columns" className="mb-2 border-b border-line px-2 pb-2">
      <div className="flex h-6 items-center justify-between text-xs">
        <h2 className="font-semibold text-muted">Columns</h2>
        {reset && (
          <button type="button" className="link h-6" onClick={reset}>
            Reset
          </button>
        )}
      </div>
      <div className="flex flex-wrap gap-1">
        {names.map((name) => (
          <button
            key={name}
            type="button"
            className="sidebar-column"
            aria-label={`Remove the column ${visibleText(name)}`}
            onClick={() => toggle(name)}
          >
            <bdi className="truncate">{visibleText(name)}</bdi>
            <Icon name="close" size={9} />
          </button>
        ))}
      </div>
    </section>
  );
}
