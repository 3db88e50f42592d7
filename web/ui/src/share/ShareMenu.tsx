// This page for a colleague, a terminal or a script.

import { useRouterState } from "@tanstack/react-router";
import { Icon } from "../design/Icon";
import { CopyMenu } from "../design/Copy";
import { useScope } from "../scope/ScopeProvider";
import { shareChoices } from "./choices";
import { JourneyDownloads } from "./JourneyDownloads";

export function ShareMenu() {
  const location = useRouterState({ select: (state) => state.location });
  const scope = useScope();
  return (
    <CopyMenu
      label="Share"
      icon={<Icon name="share" />}
      choices={() =>
        shareChoices(location.pathname, new URLSearchParams(location.searchStr), scope)
      }
    >
      <JourneyDownloads />
    </CopyMenu>
  );
}
