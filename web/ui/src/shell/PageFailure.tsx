// A page that cannot be shown, most often because its code could not be loaded. Browsers remember
// a failed import, so only a reload helps. That waits until the server answers.

import { useQueryClient } from "@tanstack/react-query";
import { useEffect, useState } from "react";
import { statusQuery } from "../api/outage";
import { Empty } from "../design/Empty";
import { useStatus } from "./useStatus";

/** How Vite, Chrome and Firefox, and Safari say that a file of the UI is missing. */
const NOT_LOADED = /Unable to preload|dynamically imported module|Importing a module script/;
const RELOADED_KEY = "needle.reloaded";
/** A file that is missing for good must not reload the page in a loop. */
const RELOAD_PAUSE_MS = 10_000;

/** Wraps the import of a page. The router would reload at once, into the browser's error page. */
export function withoutReload<Module>(load: () => Promise<Module>): () => Promise<Module> {
  let loading: Promise<Module> | undefined;
  // Vite asks for a style sheet only once, so a second attempt would give a page without it.
  return () =>
    (loading ??= load().catch((cause: unknown) => {
      throw new Error(`Unable to preload the page: ${String(cause)}`, { cause });
    }));
}

export function PageFailure({ error }: { error: unknown }) {
  const message = error instanceof Error ? error.message : String(error);
  const isNotLoaded = NOT_LOADED.test(message);
  const isAway = useReloadWhenBack(isNotLoaded);
  return (
    <Empty title={isNotLoaded ? "This page could not be loaded" : "This page failed"} whole>
      {!isNotLoaded && <p className="data">{message}</p>}
      {isAway ? (
        <p>It opens as soon as needle answers again.</p>
      ) : (
        <button type="button" className="button" onClick={() => location.reload()}>
          Reload
        </button>
      )}
    </Empty>
  );
}

/** Returns whether the server is away. */
function useReloadWhenBack(isWanted: boolean): boolean {
  const client = useQueryClient();
  const [since] = useState(Date.now);
  const { dataUpdatedAt, error } = useStatus();
  const isBack = dataUpdatedAt >= since;
  useEffect(() => void client.refetchQueries({ queryKey: statusQuery.queryKey }), [client]);
  useEffect(() => {
    if (isWanted && isBack) reloadOnce();
  }, [isWanted, isBack]);
  return isWanted && error?.unreachable === true;
}

function reloadOnce(): void {
  try {
    if (Date.now() - Number(sessionStorage.getItem(RELOADED_KEY)) < RELOAD_PAUSE_MS) return;
    sessionStorage.setItem(RELOADED_KEY, String(Date.now()));
    location.reload();
  } catch {
    // Without storage a loop cannot be ruled out. The page has a button.
  }
}
