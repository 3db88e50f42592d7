// The frame of every page: one scope, and the pages that answer for it.

import { usePrefetchQuery } from "@tanstack/react-query";
import { Link, Outlet, useNavigate, useRouterState } from "@tanstack/react-router";
import { lazy, Suspense, useEffect, useState } from "react";
import { uiSettings } from "../api";
import { Boundary } from "../design/Boundary";
import { Logo } from "../design/Icon";
import { useNarrow } from "../design/useMedia";
import { useHotkeys } from "../keys/hotkeys";
import { QueryBox } from "../query/QueryBox";
import { RangeMenu } from "../scope/RangeMenu";
import { RefreshMenu } from "../scope/RefreshMenu";
import { ScopeProvider } from "../scope/ScopeProvider";
import { KnownColors } from "../services/KnownColors";
import { ShareMenu } from "../share/ShareMenu";
import { AnswerWarnings } from "./AnswerWarnings";
import { HealthDot } from "./HealthDot";
import { hasRange, Navigation, PAGES } from "./Navigation";
import { SavedMenu } from "./SavedMenu";
import { SettingsMenu } from "./SettingsMenu";
import { Unreachable } from "./Unreachable";

const HelpDialog = lazy(() => import("./HelpDialog"));

export function Shell() {
  usePrefetchQuery(uiSettings);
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
  const isNarrow = useNarrow();
  const refreshMenu = hasRange(path) && <RefreshMenu />;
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
          {!isNarrow && refreshMenu}
          <ShareMenu />
          <SettingsMenu onHelp={() => setHelp(true)} />
        </div>
        <Navigation path={path} />
        <div className="shell-side">
          {isNarrow ? refreshMenu : <SavedMenu />}
          <HealthDot />
        </div>
      </header>
      <Unreachable />
      <AnswerWarnings />
      <main id="main" tabIndex={-1} className="flex min-h-0 flex-1 flex-col outline-none">
        <KnownColors>
          <Outlet />
        </KnownColors>
      </main>
      {help && (
        <Boundary>
          <Suspense>
            <HelpDialog close={() => setHelp(false)} />
          </Suspense>
        </Boundary>
      )}
    </div>
  );
}

function usePageTitle(path: string): void {
  useEffect(() => {
    const page = PAGES.find((one) => path.startsWith(one.to))?.name;
    document.title = page ? `${page} · needle` : "needle";
  }, [path]);
}
