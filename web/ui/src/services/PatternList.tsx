// Patterns of messages in a panel. Each leads to its records.

import { Link } from "@tanstack/react-router";
import type { Pattern } from "../api";
import { DataLine } from "../components/Data";
import { ServiceName } from "../components/Tags";
import { useOneTabStop } from "../design/useOneTabStop";
import { allOf } from "../query/edit";
import { patternQuery } from "../query/pattern";
import { useScope } from "../scope/ScopeProvider";

interface PatternListProps {
  /** The records that the patterns were found in. */
  q: string;
  patterns: readonly Pattern[];
  namesServices?: boolean;
}

export function PatternList({ q, patterns, namesServices = false }: PatternListProps) {
  const { search } = useScope();
  const rows = useOneTabStop<HTMLUListElement>();
  return (
    <ul {...rows} className="plain-list">
      {patterns.map(({ pattern, count, services: [service, ...others] }) => (
        <li key={pattern}>
          <div className="flex items-baseline gap-3">
            <Link
              to="/explore"
              search={{ ...search, q: allOf(q, patternQuery(pattern)), view: "records" }}
              className="row-link my-0.5 line-clamp-2 min-h-6 min-w-0 flex-1 font-mono text-xs leading-5 wrap-anywhere"
            >
              <DataLine text={pattern || "(no message)"} />
            </Link>
            <span className="text-muted tabular-nums">{count.toLocaleString("en")}</span>
          </div>
          {namesServices && service && (
            <p className="flex gap-1.5 text-xs whitespace-nowrap text-muted">
              <ServiceName name={service.name} />
              {others.length > 0 && `and ${others.length} more`}
            </p>
          )}
        </li>
      ))}
    </ul>
  );
}
