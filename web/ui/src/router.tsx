// The pages and what stands in their addresses. Parameters are plain text: ?q=timeout&from=1h

import {
  createRootRoute,
  createRoute,
  createRouter,
  lazyRouteComponent,
  redirect,
} from "@tanstack/react-router";
import { client } from "./api/client";
import { describing } from "./query/described";
import { ALL_TIME, defaultFrom, SCOPE_NAMES, type ScopeSearch } from "./scope/scope";
import { NotFound } from "./shell/NotFound";
import { Shell } from "./shell/Shell";

type Search = Record<string, unknown>;

/** The parameters of these names that are texts. */
function pick<Name extends string>(search: Search, names: readonly Name[]): Texts<Name> {
  const picked: Texts<Name> = {};
  for (const name of names) {
    const value = search[name];
    if (typeof value === "string" && value !== "") picked[name] = value;
  }
  return picked;
}

type Texts<Name extends string> = { [N in Name]?: string };

/** The scope, and what else a page keeps in its address. */
function validated<Name extends string = never>(...names: Name[]) {
  return (search: Search): ScopeSearch & Texts<Name> => pick(search, [...SCOPE_NAMES, ...names]);
}

/** A page about a time range has one in its address, so that a link always means the same. */
function withRange({ search }: { search: ScopeSearch }): void {
  if (search.from !== undefined || search.to !== undefined) return;
  throw redirect({ to: ".", search: { ...search, from: defaultFrom() }, replace: true } as never);
}

const rootRoute = createRootRoute({
  component: Shell,
  notFoundComponent: NotFound,
  // What a page asks for depends on what its query is, so the description comes first.
  beforeLoad: ({ location }) =>
    client.prefetchQuery(describing(pick(location.search as Search, ["q"]).q ?? "")),
});

/** Addresses of earlier versions: a search, which without a range is one of all time, or a tail. */
const indexRoute = createRoute({
  getParentRoute: () => rootRoute,
  path: "/",
  validateSearch: validated("live"),
  beforeLoad: ({ search }: { search: ScopeSearch & Texts<"live"> }) => {
    const { live, ...scope } = search;
    if (live === "1") throw redirect({ to: "/live", search: scope, replace: true });
    const isSearch = scope.q !== undefined || scope.from !== undefined || scope.to !== undefined;
    if (!isSearch) throw redirect({ to: "/overview", search: scope, replace: true });
    const from = scope.from ?? (scope.to === undefined ? ALL_TIME : undefined);
    throw redirect({ to: "/explore", search: { ...scope, ...(from && { from }) }, replace: true });
  },
});

const overviewRoute = createRoute({
  getParentRoute: () => rootRoute,
  path: "/overview",
  component: lazyRouteComponent(() => import("./overview/OverviewPage"), "OverviewPage"),
  validateSearch: validated(),
  beforeLoad: withRange,
});

const exploreRoute = createRoute({
  getParentRoute: () => rootRoute,
  path: "/explore",
  component: lazyRouteComponent(() => import("./explore/ExplorePage"), "ExplorePage"),
  validateSearch: validated("view", "sort", "order", "cols", "wrap", "of", "pick"),
  beforeLoad: withRange,
});

const servicesRoute = createRoute({
  getParentRoute: () => rootRoute,
  path: "/services",
  component: lazyRouteComponent(() => import("./services/ServicesPage"), "ServicesPage"),
  validateSearch: validated("view", "sort", "focus", "steps"),
  beforeLoad: withRange,
});

const serviceRoute = createRoute({
  getParentRoute: () => rootRoute,
  path: "/services/$name",
  component: lazyRouteComponent(() => import("./services/ServicePage"), "ServicePage"),
  validateSearch: validated(),
  beforeLoad: withRange,
});

const JOURNEY_NAMES = [
  "tz",
  "sel",
  "view",
  "logs",
  "inferred",
  "corrected",
  "find",
  "zoom",
  "fold",
  "with",
] as const;

export type JourneyParams = Texts<(typeof JOURNEY_NAMES)[number]>;

const journeyRoute = createRoute({
  getParentRoute: () => rootRoute,
  path: "/journey/$id",
  component: lazyRouteComponent(() => import("./journey/JourneyScreen"), "JourneyScreen"),
  validateSearch: (search: Search): JourneyParams => pick(search, JOURNEY_NAMES),
});

const liveRoute = createRoute({
  getParentRoute: () => rootRoute,
  path: "/live",
  component: lazyRouteComponent(() => import("./live/LivePage"), "LivePage"),
  validateSearch: (search: Search) => pick(search, ["q", "tz"]),
});

const sqlRoute = createRoute({
  getParentRoute: () => rootRoute,
  path: "/sql",
  component: lazyRouteComponent(() => import("./sql/SqlPage"), "SqlPage"),
  validateSearch: (search: Search) => pick(search, ["tz", "sql"]),
});

const alertsRoute = createRoute({
  getParentRoute: () => rootRoute,
  path: "/alerts",
  component: lazyRouteComponent(() => import("./alerts/AlertsPage"), "AlertsPage"),
  validateSearch: (search: Search) => pick(search, ["tz", "find", "rule", "new", "q", "why"]),
});

const statusRoute = createRoute({
  getParentRoute: () => rootRoute,
  path: "/status",
  component: lazyRouteComponent(() => import("./status/StatusPage"), "StatusPage"),
  validateSearch: (search: Search) => pick(search, ["tz"]),
});

export const router = createRouter({
  routeTree: rootRoute.addChildren([
    indexRoute,
    overviewRoute,
    exploreRoute,
    servicesRoute,
    serviceRoute,
    journeyRoute,
    liveRoute,
    sqlRoute,
    alertsRoute,
    statusRoute,
  ]),
  defaultPreload: "intent",
  parseSearch: (text) => Object.fromEntries(new URLSearchParams(text)),
  stringifySearch: (search) => {
    const query = new URLSearchParams();
    for (const [name, value] of Object.entries(search)) {
      if (value !== undefined && value !== null && value !== "") query.set(name, String(value));
    }
    const text = query.toString();
    return text ? `?${text}` : "";
  },
});

declare module "@tanstack/react-router" {
  interface Register {
    router: typeof router;
  }
}
