// The ways from an opened record to its own page, which has the lines around it.

import { Link } from "@tanstack/react-router";
import { useRef } from "react";
import type { LogOrSpan } from "../api";
import { CopyAction } from "../design/Copy";
import { Icon } from "../design/Icon";
import { storedRecord } from "../journey/events";
import { useScope } from "../scope/ScopeProvider";

export function RecordLinks({ record }: { record: LogOrSpan }) {
  const { tz } = useScope().search;
  const { record_id: id, timestamp } = storedRecord(record);
  const link = useRef<HTMLAnchorElement>(null);
  return (
    <div className="flex flex-wrap gap-1.5">
      <Link
        ref={link}
        to="/record/$id"
        params={{ id }}
        search={{ at: timestamp, ...(tz && { tz }) }}
        className="button"
      >
        <Icon name="log" /> Lines around
      </Link>
      <CopyAction label="Copy link" text={() => link.current?.href ?? null} />
    </div>
  );
}
