import { Link } from "@tanstack/react-router";
import { Icon } from "../design/Icon";
import { useScope } from "../scope/ScopeProvider";

/** The way to the error groups of a query, in the time range of this page. */
export function ErrorsLink({ q }: { q: string }) {
  const { search } = useScope();
  return (
    <Link to="/errors" search={{ ...search, q }} className="button" title="Error groups">
      <Icon name="error" />
      <span className="max-sm:sr-only">Error groups</span>
    </Link>
  );
}
