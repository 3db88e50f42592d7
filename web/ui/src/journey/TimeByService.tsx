// Shows where the time went: each service and each target as a part of one bar, the largest first.
// The time of a service that only logs is estimated from its lines.

import type { ClockOffset, JourneyHead } from "../api";
import { TargetLink } from "../calls/TargetLink";
import { DataLine } from "../components/Data";
import { ServiceName } from "../components/Tags";
import { Icon } from "../design/Icon";
import { Menu } from "../design/Menu";
import { useServiceColor } from "../services/ServiceColors";
import { visibleText } from "../text/visible";
import { formatSigned } from "../time/duration";
import { timeParts, timeText, type TimePart } from "./timeParts";

/** The colour of all targets. Hues tell services apart. */
const TARGET_COLOR = "var(--muted)";

interface Focus {
  focus: string | null;
  onFocus: (service: string | null) => void;
}

interface TimeByServiceProps extends Focus {
  head: JourneyHead;
  corrected: boolean;
}

const NAMED = 3;

export function TimeByService({ head, corrected, focus, onFocus }: TimeByServiceProps) {
  const colorOf = usePartColor();
  const parts = timeParts(head);
  const total = parts.reduce((sum, part) => sum + part.nanos, 0) || 1;
  return (
    <section aria-label="Where the time went" className="journey-time">
      <h2 className="shrink-0 text-sm text-muted max-sm:hidden">Where the time went</h2>
      <ol className="flex min-w-0 items-center gap-x-4 overflow-hidden text-sm">
        {parts.slice(0, NAMED).map((part) => (
          <li key={part.key} className="flex min-w-0 items-center gap-1.5 font-medium">
            <PartName part={part} focus={focus} onFocus={onFocus} />
            <span className="shrink-0 font-normal text-muted tabular-nums">{timeText(part)}</span>
          </li>
        ))}
      </ol>
      <span aria-hidden="true" className="journey-time-bar">
        {parts.map((part) => (
          <span
            key={part.key}
            className={part.service?.inferred ? "is-estimated" : ""}
            style={{ flexGrow: part.nanos / total, background: colorOf(part) }}
          />
        ))}
      </span>
      <Menu
        label="Time of every service"
        align="right"
        className="button h-7"
        button={
          <>
            {parts.length > NAMED ? `All ${parts.length}` : "Details"}
            <Skewed clock={head.clock} />
            <Icon name="down" size={11} />
          </>
        }
      >
        {() => <AllParts head={head} corrected={corrected} focus={focus} onFocus={onFocus} />}
      </Menu>
    </section>
  );
}

function usePartColor(): (part: TimePart) => string {
  const serviceColor = useServiceColor();
  return (part) => (part.service ? serviceColor(part.name) : TARGET_COLOR);
}

/** Shows a service as a button that dims the others, and a target as a link to its page. */
function PartName({ part: { name, service }, focus, onFocus }: Focus & { part: TimePart }) {
  if (!service)
    return (
      <TargetLink
        name={name}
        withQuery={false}
        className="flex min-h-6 min-w-0 items-center gap-1.5 hover:underline"
      >
        <span
          aria-hidden="true"
          className="size-2 shrink-0 rounded-full"
          style={{ background: TARGET_COLOR }}
        />
        <DataLine text={name} className="truncate" />
      </TargetLink>
    );
  return (
    <button
      type="button"
      className="flex min-h-6 max-w-full min-w-0 items-center rounded hover:underline aria-pressed:font-semibold"
      aria-pressed={focus === name}
      onClick={() => onFocus(focus === name ? null : name)}
    >
      <ServiceName name={name} inferred={service.inferred} />
    </button>
  );
}

/** Less is noise: some SDKs, such as that of Node.js, cut start times to whole milliseconds. */
const SKEW_SHOWN_NANOS = 2_000_000;

function Skewed({ clock }: { clock: readonly ClockOffset[] }) {
  const off = clock.filter((one) => Math.abs(one.offset_ns) >= SKEW_SHOWN_NANOS);
  if (off.length === 0) return null;
  return (
    <span className="text-warn">
      {off.length} {off.length === 1 ? "clock" : "clocks"} off
    </span>
  );
}

function AllParts({ head, corrected, focus, onFocus }: TimeByServiceProps) {
  const colorOf = usePartColor();
  const parts = timeParts(head);
  const most = Math.max(1, ...parts.map((part) => part.nanos));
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
            <th scope="col">Service or target</th>
            <th scope="col">Own time</th>
            <th scope="col" className="max-sm:hidden">
              Spans
            </th>
            <th scope="col" className="max-sm:hidden">
              Logs
            </th>
            <th scope="col">Errors</th>
            <th scope="col">Clock</th>
          </tr>
        </thead>
        <tbody>
          {parts.map((part) => (
            <tr key={part.key}>
              <td>
                <PartName part={part} focus={focus} onFocus={onFocus} />
                <span
                  aria-hidden="true"
                  className="block h-1 rounded-full"
                  style={{ width: `${(part.nanos / most) * 100}%`, background: colorOf(part) }}
                />
              </td>
              <td>{timeText(part)}</td>
              <td className="text-muted max-sm:hidden">{part.spans.toLocaleString("en")}</td>
              <td className="text-muted max-sm:hidden">
                {part.service?.logs.toLocaleString("en")}
              </td>
              <td className={part.errors > 0 ? "text-error" : "text-muted"}>
                {part.errors.toLocaleString("en")}
              </td>
              <td>
                <Skew
                  clock={head.clock.filter((offset) => offset.service === part.service?.name)}
                />
              </td>
            </tr>
          ))}
        </tbody>
      </table>
      <p className="mt-2 text-xs text-faint">
        Time spent in the service itself, without calls to others. Waiting for a target is the time
        of that target. Parallel steps share their time. ~ The service sends logs only: estimated
        from the times of its lines.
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
