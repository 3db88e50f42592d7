// The frame of every page: one scope, and the pages that answer for it.

import { Link, Outlet, useNavigate, useRouterState } from "@tanstack/react-router";
import { lazy, Suspense, useEffect, useState } from "react";
import { Logo } from "../design/Icon";
import { useHotkeys } from "../keys/hotkeys";
import { QueryBox } from "../query/QueryBox";
import { RangeMenu } from "../scope/RangeMenu";
import { ScopeProvider, useScope } from "../scope/ScopeProvider";
import { ShareMenu } from "../share/ShareMenu";
import { HealthDot } from "./HealthDot";
import { PartialAnswers } from "./PartialAnswers";
import { SavedMenu } from "./SavedMenu";
import { SettingsMenu } from "./SettingsMenu";
import { Unreachable } from "./Unreachable";

const HelpDialog = lazy(() => import("./HelpDialog"));

const PAGES = [
  { to: "/overview", name: "Overview" },
  { to: "/explore", name: "Explore" },
  { to: "/services", name: "Services" },
  { to: "/alerts", name: "Alerts" },
  { to: "/live", name: "Live" },
  { to: "/sql", name: "SQL" },
] as const;

export function Shell() {
  return (
    <ScopeProvider>
      <Frame />
    </ScopeProvider>
  );
}

function Frame() {
  const [help, setHelp] = useState(false);
  const navigate = useNavigate();
  const path = useRouterState({ select: (state) => state.location.pathname });
  usePageTitle(path);
  useHotkeys({
    "?": () => setHelp(true),
    "/": () => document.getElementById("query")?.focus(),
    l: () => void navigate({ to: "/live", search: {} }),
    "!": () => void navigate({ to: "/alerts", search: {} }),
  });
  return (
    <div className="flex h-full flex-col">
      <a href="#main" className="button skip-link">
        Skip to content
      </a>
      <header className="shell-head">
        <Link to="/overview" search={{}} className="shell-logo" aria-label="needle, overview">
          <Logo />
          <span className="max-lg:hidden">needle</span>
        </Link>
        <QueryBox />
        <div className="shell-tools">
          {hasRange(path) && <RangeMenu />}
          <ShareMenu />
          <SettingsMenu onHelp={() => setHelp(true)} />
        </div>
        <nav aria-label="Pages" className="shell-pages">
          {PAGES.map((page) => (
            <PageLink key={page.to} {...page} />
          ))}
        </nav>
        <div className="shell-side">
          <SavedMenu />
          <HealthDot />
        </div>
      </header>
      <Unreachable />
      <PartialAnswers />
      <main id="main" tabIndex={-1} className="flex min-h-0 flex-1 flex-col outline-none">
        <Outlet />
      </main>
      {help && (
        <Suspense>
          <HelpDialog close={() => setHelp(false)} />
        </Suspense>
      )}
    </div>
  );
}

/** Other pages are about no time range. */
function hasRange(path: string): boolean {
  return /^\/(overview|explore|services)\b/.test(path);
}

/** Whoever returns to a page after a while wants to see what is new. */
const STALE_MS = 30_000;

function PageLink({ to, name }: (typeof PAGES)[number]) {
  const { search, asOf, refresh } = useScope();
  return (
    <Link
      to={to}
      search={hasRange(to) ? search : to === "/live" && search.q ? { q: search.q } : {}}
      className="shell-page"
      activeOptions={{ includeSearch: false }}
      onClick={() => {
        if (Date.now() - asOf > STALE_MS) refresh();
      }}
    >
      {name}
    </Link>
  );
}

function usePageTitle(path: string): void {
  useEffect(() => {
    const page = PAGES.find((one) => path.startsWith(one.to))?.name;
    document.title = page ? `${page} · needle` : "needle";
  }, [path]);
}
