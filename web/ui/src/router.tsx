// The pages and what stands in their addresses. Parameters are plain text: ?q=timeout&from=1h

import {
  createRootRoute,
  createRoute,
  createRouter,
  lazyRouteComponent,
  redirect,
  retainSearchParams,
} from "@tanstack/react-router";
import { BASE, moveBelowBase } from "./api/base";
import { client } from "./api/client";
import { JOURNEY_NAMES, type JourneyParams } from "./journey/params";
import { describing } from "./query/described";
import { defaultFrom, SCOPE_NAMES, type ScopeSearch } from "./scope/scope";
import { NotFound } from "./shell/NotFound";
import { PageFailure, withoutReload } from "./shell/PageFailure";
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

/** A page whose code is loaded when it is first opened. */
const lazyPage: typeof lazyRouteComponent = (load, name) =>
  lazyRouteComponent(withoutReload(load), name);

const rootRoute = createRootRoute({
  component: Shell,
  notFoundComponent: NotFound,
  // The interval is kept also on the way through pages without a scope.
  search: { middlewares: [retainSearchParams<ScopeSearch>(["refresh"])] },
  // What a page asks for depends on what its query is, so the description comes first.
  beforeLoad: ({ location }) =>
    client.prefetchQuery(describing(pick(location.search as Search, ["q"]).q ?? "")),
});

const indexRoute = createRoute({
  getParentRoute: () => rootRoute,
  path: "/",
  beforeLoad: () => {
    throw redirect({ to: "/overview", replace: true });
  },
});

const overviewRoute = createRoute({
  getParentRoute: () => rootRoute,
  path: "/overview",
  component: lazyPage(() => import("./overview/OverviewPage"), "OverviewPage"),
  validateSearch: validated(),
  beforeLoad: withRange,
});

const exploreRoute = createRoute({
  getParentRoute: () => rootRoute,
  path: "/explore",
  component: lazyPage(() => import("./explore/ExplorePage"), "ExplorePage"),
  validateSearch: validated(
    "view",
    "every",
    "sort",
    "only",
    "order",
    "cols",
    "rcols",
    "wrap",
    "of",
    "pick",
  ),
  beforeLoad: withRange,
});

const servicesRoute = createRoute({
  getParentRoute: () => rootRoute,
  path: "/services",
  component: lazyPage(() => import("./services/ServicesPage"), "ServicesPage"),
  validateSearch: validated("view", "sort", "find", "focus", "steps"),
  beforeLoad: withRange,
});

const serviceRoute = createRoute({
  getParentRoute: () => rootRoute,
  path: "/services/$name",
  component: lazyPage(() => import("./services/ServicePage"), "ServicePage"),
  validateSearch: validated(),
  beforeLoad: withRange,
});

const targetRoute = createRoute({
  getParentRoute: () => rootRoute,
  path: "/targets",
  component: lazyPage(() => import("./calls/TargetPage"), "TargetPage"),
  validateSearch: validated("name"),
  beforeLoad: withRange,
});

const errorsRoute = createRoute({
  getParentRoute: () => rootRoute,
  path: "/errors",
  component: lazyPage(() => import("./errors/ErrorsPage"), "ErrorsPage"),
  validateSearch: validated("sort", "order", "limit"),
  beforeLoad: withRange,
});

const boardsRoute = createRoute({
  getParentRoute: () => rootRoute,
  path: "/boards",
  component: lazyPage(() => import("./boards/BoardsPage"), "BoardsPage"),
  validateSearch: validated(),
  beforeLoad: withRange,
});

const boardRoute = createRoute({
  getParentRoute: () => rootRoute,
  path: "/boards/$name",
  component: lazyPage(() => import("./boards/BoardPage"), "BoardPage"),
  validateSearch: validated("role"),
  beforeLoad: withRange,
});

const journeyRoute = createRoute({
  getParentRoute: () => rootRoute,
  path: "/journey/$id",
  component: lazyPage(() => import("./journey/JourneyScreen"), "JourneyScreen"),
  validateSearch: (search: Search): JourneyParams => pick(search, JOURNEY_NAMES),
});

const recordRoute = createRoute({
  getParentRoute: () => rootRoute,
  path: "/record/$id",
  component: lazyPage(() => import("./records/RecordPage"), "RecordPage"),
  validateSearch: (search: Search) => pick(search, ["tz", "at", "same"]),
});

const liveRoute = createRoute({
  getParentRoute: () => rootRoute,
  path: "/live",
  component: lazyPage(() => import("./live/LivePage"), "LivePage"),
  validateSearch: (search: Search) => pick(search, ["q", "tz"]),
});

const sqlRoute = createRoute({
  getParentRoute: () => rootRoute,
  path: "/sql",
  component: lazyPage(() => import("./sql/SqlPage"), "SqlPage"),
  validateSearch: (search: Search) => pick(search, ["tz", "sql"]),
});

const alertsRoute = createRoute({
  getParentRoute: () => rootRoute,
  path: "/alerts",
  component: lazyPage(() => import("./alerts/AlertsPage"), "AlertsPage"),
  validateSearch: (search: Search) => pick(search, ["tz", "find", "rule", "new", "q", "why"]),
});

const statusRoute = createRoute({
  getParentRoute: () => rootRoute,
  path: "/status",
  component: lazyPage(() => import("./status/StatusPage"), "StatusPage"),
  validateSearch: (search: Search) => pick(search, ["tz"]),
});

const formatsRoute = createRoute({
  getParentRoute: () => rootRoute,
  path: "/formats",
  component: lazyPage(() => import("./formats/FormatsPage"), "FormatsPage"),
  validateSearch: (search: Search) => pick(search, ["tz", "service", "file"]),
});

const setupRoute = createRoute({
  getParentRoute: () => rootRoute,
  path: "/setup",
  component: lazyRouteComponent(() => import("./welcome/Welcome")),
  validateSearch: (search: Search) => pick(search, ["tz"]),
});

const loginRoute = createRoute({
  getParentRoute: () => rootRoute,
  path: "/login",
  component: lazyPage(() => import("./session/LoginPage"), "LoginPage"),
  validateSearch: (search: Search) => pick(search, ["code", "tenant"]),
});

moveBelowBase();

export const router = createRouter({
  basepath: BASE || "/",
  routeTree: rootRoute.addChildren([
    indexRoute,
    overviewRoute,
    exploreRoute,
    servicesRoute,
    serviceRoute,
    targetRoute,
    errorsRoute,
    boardsRoute,
    boardRoute,
    journeyRoute,
    recordRoute,
    liveRoute,
    sqlRoute,
    alertsRoute,
    statusRoute,
    formatsRoute,
    setupRoute,
    loginRoute,
  ]),
  defaultPreload: "intent",
  defaultErrorComponent: PageFailure,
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
