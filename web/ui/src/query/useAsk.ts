// Runs another query, in the view that shows its result.

import { useQueryClient } from "@tanstack/react-query";
import { useRouter } from "@tanstack/react-router";
import { SUGGESTIONS_KEY } from "../api";
import { useScope } from "../scope/ScopeProvider";
import { describing, undescribed, type Query } from "./described";
import { chosenView, keepsView } from "./view";

/** These pages show any query. */
const SHOWS_QUERIES = /^\/(live|explore|errors|boards\/.+)$/;
/** These pages count the matches of a query, and have no place for a table. */
const COUNTS_MATCHES = /^\/(services|targets)\b/;

function useDescribe(): (q: string) => Promise<Query> {
  const client = useQueryClient();
  return (q) => client.fetchQuery(describing(q)).catch(() => undescribed(q));
}

/** Returns what another query changes in the address of a page. */
function useChange() {
  const { query } = useScope();
  const router = useRouter();
  return (next: Query) => {
    const { pathname, search } = router.state.location;
    const resetsView = pathname === "/explore" && !keepsView(chosenView(search), query, next);
    return { q: next.typed, pick: "", of: "", ...(resetsView && { view: "", sort: "", only: "" }) };
  };
}

/** Runs a query on this page, for the same moment. */
export function useAsk(): (q: string) => Promise<void> {
  const { go } = useScope();
  const describe = useDescribe();
  const changeFor = useChange();
  return async (q) => go(changeFor(await describe(q)));
}

/** Runs a query for the present moment: on this page if it can show it, or else on Explore. */
export function useNewSearch(): (q: string) => Promise<void> {
  const scope = useScope();
  const client = useQueryClient();
  const router = useRouter();
  const describe = useDescribe();
  const changeFor = useChange();
  return async (q) => {
    const next = await describe(q);
    const { pathname, search, href } = router.state.location;
    const stays =
      SHOWS_QUERIES.test(pathname) ||
      (COUNTS_MATCHES.test(pathname) && (next.result === "records" || next.error !== null));
    const target = stays
      ? { to: pathname, search: { ...search, ...changeFor(next) } }
      : { to: "/explore", search: { ...scope.search, q } };

    void client.invalidateQueries({ queryKey: [SUGGESTIONS_KEY], refetchType: "none" });
    if (router.buildLocation(target).href === href) return scope.refresh();
    scope.moveOnArrival();
    await router.navigate(target);
  };
}
