// Links a target of a journey to its page.

import { BASE } from "../api/base";
import { DataLine } from "../components/Data";
import type { ScopeSearch } from "../scope/scope";
import { useScope } from "../scope/ScopeProvider";

/** The colour of all targets. Hues tell services apart. */
export const TARGET_COLOR = "var(--muted)";

export function TargetLink({ name }: { name: string }) {
  const { search } = useScope();
  return (
    <a
      href={targetPageAddress(name, search)}
      className="flex min-h-6 min-w-0 items-center gap-1.5 hover:underline"
    >
      <span
        aria-hidden="true"
        className="size-2 shrink-0 rounded-full"
        style={{ background: TARGET_COLOR }}
      />
      <DataLine text={name} className="truncate" />
    </a>
  );
}

/** Returns the address of a target's page, with the time of the scope and without its query. */
function targetPageAddress(name: string, { from, to, tz }: ScopeSearch): string {
  const search = { name, ...(from && { from }), ...(to && { to }), ...(tz && { tz }) };
  return `${BASE}/targets?${new URLSearchParams(search)}`;
}
