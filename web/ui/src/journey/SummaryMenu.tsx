// Shows the summary of a journey, and copies it.

import type { JourneyHead } from "../api";
import { CopyAction } from "../design/Copy";
import { Icon } from "../design/Icon";
import { Menu } from "../design/Menu";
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
  const text = summaryOf({ title, head, link: location.href });
  return (
    <div className="w-[min(560px,calc(100vw-32px))] space-y-3 p-3">
      <pre className="data font-mono text-xs leading-5 whitespace-pre-wrap">{text}</pre>
      <CopyAction text={() => text} label="Copy summary" />
    </div>
  );
}
