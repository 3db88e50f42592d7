import { Link } from "@tanstack/react-router";
import type { ReactNode } from "react";
import { useScope } from "../scope/ScopeProvider";

interface TargetLinkProps {
  name: string;
  /** Whether the page keeps the query. That of a journey seldom matches calls. */
  withQuery?: boolean;
  className: string;
  children: ReactNode;
}

/** Links to the page of a database, cache, queue, partner or model, with the scope. */
export function TargetLink({ name, withQuery = true, className, children }: TargetLinkProps) {
  const { search } = useScope();
  const { q: _, ...times } = search;
  return (
    <Link to="/targets" search={{ ...(withQuery ? search : times), name }} className={className}>
      {children}
    </Link>
  );
}
