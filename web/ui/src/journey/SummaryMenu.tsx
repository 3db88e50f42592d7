// Shows the summary of a journey, and copies it.

import { useQuery } from "@tanstack/react-query";
import { journeys, type JourneyHead } from "../api";
import { CopyAction } from "../design/Copy";
import { Icon } from "../design/Icon";
import { Menu } from "../design/Menu";
import { Failure } from "../design/Notice";
import { condition } from "../query/edit";
import { summaryOf } from "./summary";

interface SummaryProps {
  title: string;
  head: JourneyHead;
}

export function SummaryMenu(props: SummaryProps) {
  return (
    <div className="ml-auto">
      <Menu
        label="Summary for a ticket"
        align="right"
        className="button h-7"
        button={
          <>
            <Icon name="copy" size={13} /> Summary
          </>
        }
      >
        {() => <Summary {...props} />}
      </Menu>
    </div>
  );
}

function Summary({ title, head }: SummaryProps) {
  // Only the list of journeys says which error came first.
  const { data, error, isPending } = useQuery({
    queryKey: ["first-error", head.id, head.end],
    queryFn: ({ signal }) => journeys({ q: condition("id", head.id), limit: 1 }, signal),
  });
  const firstError = data?.journeys[0]?.first_error;
  const text = summaryOf({ title, head, firstError, link: location.href });
  return (
    <div className="w-[min(560px,calc(100vw-32px))] space-y-3 p-3" aria-busy={isPending}>
      {error && <Failure error={error} />}
      <pre className="data font-mono text-xs leading-5 whitespace-pre-wrap">{text}</pre>
      {!isPending && <CopyAction text={() => text} label="Copy summary" />}
    </div>
  );
}
