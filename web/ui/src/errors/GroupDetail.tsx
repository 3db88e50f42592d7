// An opened error group: one example in full, and the ways to all of them.

import { Link } from "@tanstack/react-router";
import type { ErrorGroup } from "../api";
import { DataBlock, DataLine } from "../components/Data";
import { JourneyLink } from "../components/JourneyLink";
import { ServiceName } from "../components/Tags";
import { Icon } from "../design/Icon";
import { useScope } from "../scope/ScopeProvider";
import { counted } from "../text/counted";
import { messageOf, valueText } from "../text/value";
import { TimeCell } from "../time/TimeCell";

export function GroupDetail({ group }: { group: ErrorGroup }) {
  const { search, zone } = useScope();
  return (
    <div className="space-y-3 px-4 pt-3 pb-5 text-sm sm:pl-11">
      <div className="flex flex-wrap items-center gap-x-4 gap-y-2">
        <Link
          to="/explore"
          search={{ ...search, q: group.query, view: "records" }}
          className="button button-primary"
        >
          <Icon name="log" /> Show {counted(group.count, "record")}
        </Link>
        <ServiceName name={group.service} wraps />
        <p className="min-w-0 text-muted">
          First seen <TimeCell time={group.first_seen} zone={zone} />
          {group.first_version && <DataLine text={` in version ${group.first_version}`} />}
        </p>
      </div>
      <section className="space-y-1">
        <h2 className="text-xs text-muted">
          Example from <TimeCell time={group.example.timestamp} zone={zone} />
        </h2>
        {textsOf(group).map((text) => (
          <div key={text} className="panel px-3 py-2 font-mono text-xs leading-5">
            <DataBlock text={text} />
          </div>
        ))}
      </section>
      {group.journeys.length > 0 && (
        <section>
          <h2 className="text-xs text-muted">Example journeys</h2>
          <p className="flex flex-wrap gap-x-4">
            {group.journeys.map((id) => (
              <JourneyLink key={id} id={id} className="link min-w-0 py-1 font-mono text-xs">
                <DataLine text={id} />
              </JourneyLink>
            ))}
          </p>
        </section>
      )}
    </div>
  );
}

/** The message of the example, its reason and its stack, each of them once. */
function textsOf({ example, stack }: ErrorGroup): string[] {
  const message = example.short_body ?? messageOf(example);
  const exception = [...(example.events ?? []), example]
    .map(({ attributes }) => attributes["exception.message"])
    .find((text) => text !== undefined);
  const reason = example.status_message || valueText(exception);
  const texts = [...new Set([message, reason, stack ?? ""])];
  // A stack may be a part of the message.
  return texts.filter((text, i) => text && !texts.slice(0, i).some((one) => one.includes(text)));
}
