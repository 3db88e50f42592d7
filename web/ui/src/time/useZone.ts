// The zone that times are shown in: the address says it, else the reader's last choice, else the
// browser's.

import { useNavigate, useSearch } from "@tanstack/react-router";
import { store, stored } from "../session/stored";
import { isZone, type Zone } from "./instant";

const STORAGE_KEY = "needle.zone";

function storedZone(): Zone {
  const zone = stored(STORAGE_KEY);
  return zone && isZone(zone) ? zone : "local";
}

export function useZone(): Zone {
  const { tz } = useSearch({ strict: false });
  return tz && isZone(tz) ? tz : storedZone();
}

export function useSetZone(): (zone: Zone) => void {
  const navigate = useNavigate();
  return (zone) => {
    store(STORAGE_KEY, zone === "local" ? null : zone);
    void navigate({
      to: ".",
      search: ({ tz: _tz, ...before }: { tz?: string }) =>
        zone === "local" ? before : { ...before, tz: zone },
      replace: true,
    });
  };
}
