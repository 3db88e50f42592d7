// Services that had records in the time before, and have none in this one.

import { useState } from "react";
import { Notice } from "../design/Notice";
import { ServiceLink } from "./ServiceLink";

const NAMED_AT_FIRST = 5;

export function SilentServices({ names, className = "" }: { names: string[]; className?: string }) {
  const [showsAll, setShowsAll] = useState(false);
  if (names.length === 0) return null;
  const shown = showsAll ? names : names.slice(0, NAMED_AT_FIRST);
  return (
    <Notice tone="warn" className={className}>
      <div className="flex max-h-40 flex-wrap gap-x-4 gap-y-1.5 overflow-y-auto">
        Silent, with records only in the time before:
        {shown.map((name) => (
          <ServiceLink key={name} name={name} className="hover:underline" />
        ))}
        {shown.length < names.length && (
          <button type="button" className="underline" onClick={() => setShowsAll(true)}>
            and {names.length - shown.length} more
          </button>
        )}
      </div>
    </Notice>
  );
}
