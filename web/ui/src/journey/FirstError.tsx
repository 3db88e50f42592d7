// Shows the first error of a journey in its head: the exception, the service and the place.

import type { JourneyError } from "../api";
import { DataLine } from "../components/Data";
import { ServiceName } from "../components/Tags";
import { Icon } from "../design/Icon";
import { errorText } from "./summary";

export function FirstError({ error, onShow }: { error: JourneyError; onShow: () => void }) {
  const location = error.exception?.location;
  return (
    <section aria-label="First error" className="px-4 pb-1.5">
      <button type="button" className="journey-error" title="Show in the timeline" onClick={onShow}>
        <span className="flex min-w-0 items-center gap-2 font-medium text-error">
          <span className="shrink-0">
            <Icon name="error" />
          </span>
          <DataLine text={errorText(error)} className="line-clamp-2" />
        </span>
        <span className="flex min-w-0 items-center gap-x-3 max-sm:flex-wrap">
          <ServiceName name={error.service} />
          {location && (
            <DataLine text={location} className="truncate font-mono text-xs text-muted" />
          )}
        </span>
      </button>
    </section>
  );
}
