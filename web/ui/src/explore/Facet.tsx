// The most frequent values of a field among the matches. A click adds a value to those that are
// shown, or takes it away.

import { keepPreviousData, useQuery } from "@tanstack/react-query";
import { useState } from "react";
import { fieldValues, type FieldValuesAnswer } from "../api";
import { LongName } from "../components/Tags";
import { Icon } from "../design/Icon";
import { moveFocus } from "../design/moveFocus";
import {
  addCondition,
  condition,
  recordsPart,
  removeTerm,
  replaceTerm,
  selectionOf,
  withoutTable,
  withValues,
} from "../query/edit";
import { useScope } from "../scope/ScopeProvider";
import { visibleText } from "../text/visible";

const FIRST_VALUES = 6;
const VALUES_MAX = 384;

interface FacetProps {
  name: string;
  title?: string;
  onRemove?: () => void;
}

export function Facet({ name, title = name, onRemove }: FacetProps) {
  const [limit, setLimit] = useState(FIRST_VALUES);
  const { values, other, isStale } = useValues(name, limit);
  const total = values.reduce((sum, one) => sum + one.count, other);
  if (values.length === 0 && !onRemove) return null;
  return (
    <section aria-label={visibleText(title)} aria-busy={isStale} className="mb-3">
      <h2 className="flex h-7 items-center px-2 text-xs font-semibold text-muted">
        <bdi className="truncate">{visibleText(title)}</bdi>
        {onRemove && (
          <button
            type="button"
            className="icon-button ml-auto size-6"
            aria-label={`Remove ${visibleText(name)}`}
            onClick={onRemove}
          >
            <Icon name="close" size={11} />
          </button>
        )}
      </h2>
      {/* oxlint-disable-next-line jsx-a11y/no-noninteractive-element-interactions */}
      <ul onKeyDown={(event) => moveFocus(event, ".row-link")}>
        {values.map(({ value, count }, i) => (
          <Value key={value} isStop={i === 0} name={name} value={value}>
            {!isStale && (
              <span
                className="text-xs text-faint tabular-nums"
                title={`${((count / total) * 100).toFixed(1)} %`}
              >
                {count.toLocaleString("en")}
              </span>
            )}
          </Value>
        ))}
      </ul>
      {other > 0 && limit < VALUES_MAX && (
        <button
          type="button"
          className="h-6 px-2 text-xs text-muted hover:text-text"
          onClick={() => setLimit(limit * 4)}
        >
          More values
        </button>
      )}
      {other > 0 && limit >= VALUES_MAX && (
        <p className="px-2 text-xs text-muted">
          There are more. Type {visibleText(name)}: into the search box to find one.
        </p>
      )}
    </section>
  );
}

type Values = Pick<FieldValuesAnswer, "values" | "other">;

/** They are counted without the field's own condition, so that further values can be chosen. */
function useValues(name: string, limit: number): Values & { isStale: boolean } {
  const { query, range, times, asOf } = useScope();
  const selection = selectionOf(query, name);
  const q = selection ? removeTerm(withoutTable(query), selection.term) : recordsPart(query);
  const chosen = selection?.values ?? [];
  // A refresh leaves the counts in place; another query or range does not.
  const about = `${range.from} ${range.to} ${q}`;
  const { data } = useQuery({
    queryKey: ["facet", name, about, chosen, times, asOf, limit],
    queryFn: async ({ signal }) => {
      const ask = (of: string) => fieldValues({ name, q: of, limit, ...times }, signal);
      const frequent = await ask(q);
      const hasChosen = chosen.every((one) => frequent.values.some(({ value }) => value === one));
      const all = hasChosen ? frequent : merged(frequent, await ask(recordsPart(query)));
      return { ...all, about };
    },
    placeholderData: keepPreviousData,
    retry: false,
  });
  if (!data) return { values: [], other: 0, isStale: false };
  return { ...data, isStale: data.about !== about };
}

/** The chosen values are listed even if they are rare. */
function merged(frequent: Values, chosen: Values): Values {
  const known = new Set(frequent.values.map(({ value }) => value));
  const rare = chosen.values.filter(({ value }) => !known.has(value));
  const other = rare.reduce((rest, { count }) => rest - count, frequent.other);
  return { values: [...frequent.values, ...rare], other };
}

interface ValueProps {
  name: string;
  value: string;
  /** Where the Tab key enters the list. */
  isStop: boolean;
  children: React.ReactNode;
}

function Value({ name, value, isStop, children }: ValueProps) {
  const { query, go } = useScope();
  const selection = selectionOf(query, name);
  const others = selection?.values.filter((one) => one !== value) ?? [];
  const isChosen = selection?.values.includes(value) ?? false;
  const toggle = () => go({ q: withValues(query, name, isChosen ? others : [...others, value]) });
  const exclude = () => {
    const excluded = condition(name, value, true);
    if (!selection || !isChosen) go({ q: addCondition(query, excluded) });
    else if (others.length > 0) toggle();
    else go({ q: replaceTerm(query, selection.term, excluded) });
  };
  const shown = visibleText(value) || "(empty)";
  return (
    <li className="facet-value" data-chosen={isChosen}>
      <span aria-hidden="true" className="facet-box">
        {isChosen && <Icon name="check" size={9} />}
      </span>
      <button
        type="button"
        className="row-link min-w-0 flex-1 truncate text-left"
        aria-pressed={isChosen}
        tabIndex={isStop ? 0 : -1}
        title={shown}
        onKeyDown={(event) => event.key === "Delete" && exclude()}
        onClick={toggle}
      >
        <LongName text={shown} />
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
      {children}
    </li>
  );
}
