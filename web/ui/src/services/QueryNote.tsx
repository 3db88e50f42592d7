// Says that the numbers of a page count only a part of the records.

import { DataLine } from "../components/Data";
import { recordsPart } from "../query/edit";
import { useScope } from "../scope/ScopeProvider";

export function QueryNote() {
  const { query, go } = useScope();
  const records = recordsPart(query);
  if (records === "" || query.error) return null;
  return (
    <p className="flex min-w-0 items-baseline gap-1.5 text-sm whitespace-nowrap text-muted">
      Only for
      <DataLine text={records} className="max-w-96 min-w-0 truncate font-mono" />
      <button type="button" className="link ml-1" onClick={() => go({ q: "" })}>
        Show all
      </button>
    </p>
  );
}
