// The way from the query of a page to a new rule.

import { Link } from "@tanstack/react-router";
import { Icon } from "../design/Icon";
import { useScope } from "../scope/ScopeProvider";

interface CreateAlertProps {
  q: string;
  /** Whether the alerts of the rule are causes. */
  why?: boolean;
  className?: string;
}

export function CreateAlert({ q, why = false, className = "" }: CreateAlertProps) {
  const { tz } = useScope().search;
  return (
    <Link
      to="/alerts"
      search={{ new: "1", ...(q && { q }), ...(why && { why: "1" }), ...(tz && { tz }) }}
      className={`button ${className}`}
      title="Create alert"
    >
      <Icon name="bell" />
      <span className="max-sm:sr-only">Create alert</span>
    </Link>
  );
}
