// Leads from the list of requests to that of background journeys, and back.

import type { JourneyKind } from "../api";
import { Notice } from "../design/Notice";
import { useScope } from "../scope/ScopeProvider";
import { counted } from "../text/counted";
import { useCounts } from "./useCounts";
import { hasOthers, type FoundJourneys } from "./useJourneys";

const WHAT = "polls, jobs and logs that belong to no request";

export function OtherJourneys({ kind, found }: { kind: JourneyKind; found: FoundJourneys }) {
  const { go } = useScope();
  const { journeys: requests, background } = useCounts("journeys");
  const others =
    background === undefined ? "background journeys" : counted(background, "background journey");
  if (kind === "background")
    return (
      <Notice tone="info" className="m-2">
        Listing {others} ({WHAT}).{" "}
        {requests !== 0 && (
          <button type="button" className="link underline" onClick={() => go({ only: "" })}>
            List the requests
          </button>
        )}
      </Notice>
    );
  if (!background && !hasOthers(found)) return null;
  return (
    <Notice tone="info" className="m-2">
      Left out: {others} ({WHAT}).{" "}
      <button type="button" className="link underline" onClick={() => go({ only: "background" })}>
        List {background === 1 ? "it" : "them"}
      </button>
    </Notice>
  );
}
