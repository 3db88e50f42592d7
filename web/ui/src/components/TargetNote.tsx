// Shows what a call went to, after its label.

import { DataLine } from "./Data";

interface TargetNoteProps {
  target: string | null | undefined;
  className?: string;
}

/** Shows the target of a call, and nothing without one. */
export function TargetNote({ target, className = "" }: TargetNoteProps) {
  if (!target) return null;
  return (
    <span className={`min-w-0 truncate text-xs font-normal text-faint ${className}`}>
      <span aria-hidden="true">→ </span>
      <DataLine text={target} />
    </span>
  );
}
