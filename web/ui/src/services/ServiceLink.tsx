import { Link } from "@tanstack/react-router";
import { ServiceName } from "../components/Tags";
import { useScope } from "../scope/ScopeProvider";

interface ServiceLinkProps {
  name: string;
  logsOnly?: boolean;
  /** Whether a long name takes further lines. */
  wraps?: boolean;
  /** The query of the page, in place of the scope's. */
  q?: string | undefined;
  className?: string;
}

/** A link to the page of a service, with the scope. */
export function ServiceLink(props: ServiceLinkProps) {
  const { name, q, logsOnly = false, wraps = false, className = "row-link" } = props;
  const { search } = useScope();
  return (
    <Link
      to="/services/$name"
      params={{ name }}
      search={q ? { ...search, q } : search}
      className={`flex min-w-0 font-medium ${className}`}
    >
      <ServiceName name={name} inferred={logsOnly} wraps={wraps} />
    </Link>
  );
}
