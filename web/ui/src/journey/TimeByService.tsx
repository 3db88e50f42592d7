// Where the time went: each service's own time as a part of one bar, the largest first. Time of a
// service that only logs is estimated from its lines, and stands in its place.

import type { ClockOffset, JourneyService } from "../api";
import { ServiceName } from "../components/Tags";
import { Icon } from "../design/Icon";
import { Menu } from "../design/Menu";
import { useServiceColor } from "../services/ServiceColors";
import { visibleText } from "../text/visible";
import { formatSigned } from "../time/duration";
import { bySelfTime, timeText } from "./serviceTime";

interface TimeByServiceProps {
  services: readonly JourneyService[];
  clock: readonly ClockOffset[];
  corrected: boolean;
  focus: string | null;
  onFocus: (service: string | null) => void;
}

const NAMED = 3;

export function TimeByService({ services, clock, corrected, focus, onFocus }: TimeByServiceProps) {
  const serviceColor = useServiceColor();
  const order = bySelfTime(services);
  const total = order.reduce((sum, one) => sum + one.self_time_ns, 0) || 1;
  const others = order.length - NAMED;
  return (
    <section aria-label="Where the time went" className="journey-time">
      <h2 className="shrink-0 text-sm text-muted max-sm:hidden">Where the time went</h2>
      <ol className="flex min-w-0 items-center gap-x-4 overflow-hidden text-sm">
        {order.slice(0, NAMED).map((one) => (
          <li key={one.name} className="min-w-0">
            <button
              type="button"
              className="flex min-h-6 max-w-full items-center gap-1.5 rounded hover:underline"
              aria-pressed={focus === one.name}
              onClick={() => onFocus(focus === one.name ? null : one.name)}
            >
              <ServiceName
                name={one.name}
                inferred={one.inferred}
                className={focus === one.name ? "font-semibold" : "font-medium"}
              />
              <span className="shrink-0 text-muted tabular-nums">{timeText(one)}</span>
            </button>
          </li>
        ))}
      </ol>
      <span aria-hidden="true" className="journey-time-bar">
        {order.map((one) => (
          <span
            key={one.name}
            className={one.inferred ? "is-estimated" : ""}
            style={{ flexGrow: one.self_time_ns / total, background: serviceColor(one.name) }}
          />
        ))}
      </span>
      <Menu
        label="Time of every service"
        align="right"
        className="button h-7"
        button={
          <>
            {others > 0 ? `${others} more` : "Details"}
            <Skewed clock={clock} />
            <Icon name="down" size={11} />
          </>
        }
      >
        {() => (
          <AllServices
            services={order}
            clock={clock}
            corrected={corrected}
            focus={focus}
            onFocus={onFocus}
          />
        )}
      </Menu>
    </section>
  );
}

/** Less is noise of the estimate. */
const SKEW_SHOWN_NANOS = 500_000;

function Skewed({ clock }: { clock: readonly ClockOffset[] }) {
  const off = clock.filter((one) => Math.abs(one.offset_ns) >= SKEW_SHOWN_NANOS);
  if (off.length === 0) return null;
  return (
    <span className="text-warn">
      {off.length} {off.length === 1 ? "clock" : "clocks"} off
    </span>
  );
}

function AllServices({ services, clock, corrected, focus, onFocus }: TimeByServiceProps) {
  const serviceColor = useServiceColor();
  const most = Math.max(1, ...services.map((one) => one.self_time_ns));
  return (
    <div
      className="max-h-[60vh] w-[min(620px,calc(100vw-24px))] overflow-y-auto p-3"
      // The panel scrolls by keyboard.
      // oxlint-disable-next-line jsx-a11y/no-noninteractive-tabindex
      tabIndex={0}
      role="region"
      aria-label="Time of every service"
    >
      <table className="plain-table">
        <thead>
          <tr>
            <th scope="col">Service</th>
            <th scope="col">Own time</th>
            <th scope="col">Spans</th>
            <th scope="col">Logs</th>
            <th scope="col">Errors</th>
            <th scope="col">Clock</th>
          </tr>
        </thead>
        <tbody>
          {services.map((one) => (
            <tr key={one.name}>
              <td>
                <button
                  type="button"
                  className="row-link"
                  aria-pressed={focus === one.name}
                  onClick={() => onFocus(focus === one.name ? null : one.name)}
                >
                  <ServiceName name={one.name} inferred={one.inferred} />
                </button>
                <span
                  aria-hidden="true"
                  className="mt-1 block h-1 rounded-full"
                  style={{
                    width: `${(one.self_time_ns / most) * 100}%`,
                    background: serviceColor(one.name),
                  }}
                />
              </td>
              <td>{timeText(one)}</td>
              <td className="text-muted">{one.spans.toLocaleString("en")}</td>
              <td className="text-muted">{one.logs.toLocaleString("en")}</td>
              <td className={one.errors > 0 ? "text-error" : "text-muted"}>
                {one.errors.toLocaleString("en")}
              </td>
              <td>
                <Skew clock={clock.filter((offset) => offset.service === one.name)} />
              </td>
            </tr>
          ))}
        </tbody>
      </table>
      <p className="mt-2 text-xs text-faint">
        Time spent in the service itself, without calls to others. Parallel steps share their time.
        ~ The service sends logs only: estimated from the times of its lines.
        {corrected && " Clock differences are adjusted."}
      </p>
    </div>
  );
}

/** `offset_ns` is what must be added to its times, so the clock itself is off by the opposite. */
function Skew({ clock }: { clock: readonly ClockOffset[] }) {
  const off = clock.find((one) => Math.abs(one.offset_ns) >= SKEW_SHOWN_NANOS);
  if (!off) return null;
  const about = `Estimated, confidence ${Math.round(off.confidence * 100)} %. ${visibleText(off.instance ?? "")}`;
  return (
    <span className="text-warn" title={about}>
      {formatSigned(-off.offset_ns)}
    </span>
  );
}
