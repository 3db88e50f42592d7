// A page or a panel without data: what is the case, and what to do next.

import type { ReactNode } from "react";

interface EmptyProps {
  title: string;
  /** Whether nothing else is on the page. */
  whole?: boolean;
  children?: ReactNode;
}

export function Empty({ title, whole = false, children }: EmptyProps) {
  const Heading = whole ? "h1" : "h2";
  return (
    <div data-empty className="mx-auto w-full max-w-xl px-6 py-10">
      <Heading className="text-lg font-semibold">{title}</Heading>
      {children && <div className="mt-2 space-y-3 text-muted">{children}</div>}
    </div>
  );
}
