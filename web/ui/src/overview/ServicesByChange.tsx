// The first rows of the table of services.

import { Link } from "@tanstack/react-router";
import { Failure } from "../design/Notice";
import { useOneTabStop } from "../design/useOneTabStop";
import { Notes } from "../query/Notes";
import { useScope } from "../scope/ScopeProvider";
import { ErrorsCell, LatencyCell, RateCell } from "../services/cells";
import { rateTitle } from "../services/format";
import { ServiceLink } from "../services/ServiceLink";
import { SilentServices } from "../services/SilentServices";
import { useTrends } from "../services/trends";
import { useServices } from "../services/useServices";

const SERVICES_SHOWN = 10;

export function ServicesByChange() {
  const { search } = useScope();
  const { data, error, isPending, refetch } = useServices();
  const { ranked = [], silent = [] } = data ?? {};
  const shown = ranked.slice(0, SERVICES_SHOWN);
  const trendOf = useTrends(shown);
  const body = useOneTabStop<HTMLTableSectionElement>();
  const title = rateTitle(shown);
  return (
    <section className="panel min-h-48 p-3" aria-label="Services" aria-busy={isPending}>
      <h2 className="panel-title mb-1">Services by change</h2>
      {error && <Failure error={error} retry={() => void refetch()} />}
      <Notes remarks={data?.remarks} />
      <SilentServices names={silent} className="my-2" />
      <table className="plain-table">
        <thead>
          <tr>
            <th scope="col">Service</th>
            <th scope="col" className="max-sm:hidden">
              {title}
            </th>
            <th scope="col">Errors</th>
            <th scope="col">p95</th>
          </tr>
        </thead>
        <tbody {...body}>
          {shown.map((service) => (
            <tr key={service.name}>
              <td>
                <ServiceLink name={service.name} logsOnly={service.spans === 0} wraps />
              </td>
              <td className="max-sm:hidden">
                <RateCell service={service} trend={trendOf(service)} title={title} />
              </td>
              <td>
                <ErrorsCell service={service} trend={trendOf(service)} />
              </td>
              <td>
                <LatencyCell service={service} trend={trendOf(service)} />
              </td>
            </tr>
          ))}
        </tbody>
      </table>
      {ranked.length > SERVICES_SHOWN && (
        <Link to="/services" search={search} className="link panel-more px-2">
          All {ranked.length} services
        </Link>
      )}
    </section>
  );
}
