// How times and pages look to this reader. The first page loads only the button.

import { lazy, Suspense } from "react";
import { Icon } from "../design/Icon";
import { Menu } from "../design/Menu";
import { zoneName } from "../time/instant";
import { useZone } from "../time/useZone";

const Settings = lazy(() => import("./Settings"));

export function SettingsMenu({ onHelp }: { onHelp: () => void }) {
  const zone = useZone();
  return (
    <Menu
      label="Settings"
      align="right"
      className="button"
      button={
        <>
          <span className="max-sm:hidden">{shortZone(zoneName(zone))}</span>
          <Icon name="settings" />
          <span className="visually-hidden">Settings</span>
        </>
      }
    >
      {(close) => (
        <Suspense fallback={<div className="h-64 w-72" />}>
          <Settings close={close} onHelp={onHelp} />
        </Suspense>
      )}
    </Menu>
  );
}

/** "Berlin" of "Europe/Berlin": the button has room for a word. */
function shortZone(name: string): string {
  return (name.split("/").at(-1) ?? name).replaceAll("_", " ");
}
