// The most frequent values of a few fields among the matches. A click keeps one or leaves it out.

import { keepPreviousData, useQuery } from "@tanstack/react-query";
import { useState } from "react";
import { fieldValues } from "../api";
import { Icon } from "../design/Icon";
import { moveFocus } from "../design/moveFocus";
import {
  addCondition,
  canFilter,
  condition,
  recordsPart,
  removeTerm,
  replaceTerm,
  termFor,
} from "../query/edit";
import { useScope } from "../scope/ScopeProvider";
import { visibleText } from "../text/visible";
import { useFields } from "./useFields";

/** In the order in which people ask; those that no record has are left out. */
const FIRST_FIELDS = ["service", "level", "status", "name", "version", "env", "host"];
const VALUES_MAX = 6;
const STORAGE_KEY = "needle.facets";

function storedFields(): string[] {
  try {
    return JSON.parse(localStorage.getItem(STORAGE_KEY) ?? "[]") as string[];
  } catch {
    return [];
  }
}

export function Facets({ open }: { open: boolean }) {
  const [added, setAdded] = useState(storedFields);
  const change = (next: string[]) => {
    setAdded(next);
    try {
      localStorage.setItem(STORAGE_KEY, JSON.stringify(next));
    } catch {
      // Without storage the fields hold for this page.
    }
  };
  return (
    <aside aria-label="Filters" className="facets" data-open={open}>
      {FIRST_FIELDS.map((name) => (
        <Facet key={name} name={name} />
      ))}
      {added.map((name) => (
        <Facet
          key={name}
          name={name}
          onRemove={() => change(added.filter((one) => one !== name))}
        />
      ))}
      <AddFacet shown={[...FIRST_FIELDS, ...added]} onAdd={(name) => change([...added, name])} />
    </aside>
  );
}

interface FacetProps {
  name: string;
  onRemove?: () => void;
}

function Facet({ name, onRemove }: FacetProps) {
  const { query: described, times, asOf } = useScope();
  const q = recordsPart(described);
  const [limit, setLimit] = useState(VALUES_MAX);
  const query = useQuery({
    queryKey: ["facet", name, q, times, asOf, limit],
    queryFn: ({ signal }) => fieldValues({ name, q, limit, ...times }, signal),
    placeholderData: keepPreviousData,
    retry: false,
  });
  const values = query.data?.values ?? [];
  const total = values.reduce((sum, one) => sum + one.count, query.data?.other ?? 0);
  if (values.length === 0 && !onRemove) return null;
  return (
    <section aria-label={name} className="mb-3">
      <h2 className="flex h-7 items-center px-2 text-xs font-semibold text-muted">
        <bdi className="truncate">{visibleText(name)}</bdi>
        {onRemove && (
          <button
            type="button"
            className="icon-button ml-auto size-6"
            aria-label={`Remove ${name}`}
            onClick={onRemove}
          >
            <Icon name="close" size={11} />
          </button>
        )}
      </h2>
      {/* oxlint-disable-next-line jsx-a11y/no-noninteractive-element-interactions */}
      <ul onKeyDown={(event) => moveFocus(event, ".row-link")}>
        {values.map((one, i) => (
          <FacetValue
            key={one.value}
            isStop={i === 0}
            name={name}
            value={one.value}
            count={one.count}
            total={total}
          />
        ))}
      </ul>
      {(query.data?.other ?? 0) > 0 && limit < 100 && (
        <button
          type="button"
          className="px-2 text-xs text-muted hover:text-text"
          onClick={() => setLimit(limit * 4)}
        >
          More values
        </button>
      )}
    </section>
  );
}

interface FacetValueProps extends FacetProps {
  value: string;
  count: number;
  total: number;
  /** Where the Tab key enters the list. */
  isStop: boolean;
}

function FacetValue({ name, value, count, total, isStop }: FacetValueProps) {
  const { query, go } = useScope();
  const term = termFor(query, name, value);
  const chosen = term !== undefined;
  const toggle = () =>
    go({ q: term ? removeTerm(query, term) : addCondition(query, condition(name, value)) });
  const exclude = () => {
    const others = condition(name, value, true);
    go({ q: term ? replaceTerm(query, term, others) : addCondition(query, others) });
  };
  const shown = visibleText(value) || "(empty)";
  return (
    <li className="facet-value" data-chosen={chosen}>
      <button
        type="button"
        className="row-link min-w-0 flex-1 truncate text-left"
        aria-pressed={chosen}
        tabIndex={isStop ? 0 : -1}
        title={shown}
        onKeyDown={(event) => event.key === "Delete" && exclude()}
        onClick={toggle}
      >
        <bdi>{shown}</bdi>
      </button>
      <button
        type="button"
        className="facet-not"
        aria-label={`Exclude ${shown}`}
        title="Exclude (Delete)"
        tabIndex={-1}
        onClick={exclude}
      >
        <Icon name="minus" size={11} />
      </button>
      <span
        className="text-xs text-faint tabular-nums"
        title={`${((count / total) * 100).toFixed(1)} %`}
      >
        {count.toLocaleString("en")}
      </span>
    </li>
  );
}

function AddFacet({ shown, onAdd }: { shown: readonly string[]; onAdd: (name: string) => void }) {
  const others = useFields().filter(
    (field) =>
      !shown.includes(field.name) &&
      canFilter(field.name) &&
      !["id", "duration"].includes(field.type) &&
      field.name !== "body",
  );
  if (others.length === 0) return null;
  return (
    <select
      aria-label="Add a field"
      className="field w-full"
      value=""
      onChange={(event) => event.target.value && onAdd(event.target.value)}
    >
      <option value="">Add a field…</option>
      {others.map((field) => (
        <option key={field.name} value={field.name}>
          {visibleText(field.name)}
        </option>
      ))}
    </select>
  );
}
