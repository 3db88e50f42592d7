import { Link } from "@tanstack/react-router";
import type { ReactNode } from "react";
import { useScope } from "../scope/ScopeProvider";

interface TargetLinkProps {
  name: string;
  className: string;
  children: ReactNode;
}

/** Links to the page of a database, cache, queue, partner or model, with the scope. */
export function TargetLink({ name, className, children }: TargetLinkProps) {
  const { search } = useScope();
  return (
    <Link to="/targets" search={{ ...search, name }} className={className}>
      {children}
    </Link>
  );
}
