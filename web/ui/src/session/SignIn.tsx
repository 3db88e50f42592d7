// Leads to the OIDC provider, or asks for a token once. The token goes to the server and nowhere
// else: what stays in the browser is a cookie that no script can read.

import { useQueryClient } from "@tanstack/react-query";
import { useState } from "react";
import { signIn, type Session } from "../api";
import { BASE, IS_OF_FILES } from "../api/base";
import { Logo } from "../design/Icon";
import { SESSION_KEY } from "./key";

export function SignIn({ offered }: { offered: Session }) {
  const client = useQueryClient();
  const [token, setToken] = useState("");
  const [problem, setProblem] = useState<string>();
  const [pending, setPending] = useState(false);
  const show = async () => {
    setPending(true);
    try {
      const session = await signIn(token.trim());
      // What one caller was answered is not shown to the next.
      client.removeQueries({ predicate: (query) => query.queryKey[0] !== SESSION_KEY[0] });
      client.setQueryData(SESSION_KEY, session);
    } catch (error) {
      setProblem(error instanceof Error ? error.message : String(error));
      setPending(false);
    }
  };
  return (
    <main className="flex h-full items-center justify-center px-4">
      <form
        className="w-full max-w-md rounded-lg border border-line bg-surface p-6"
        onSubmit={(event) => {
          event.preventDefault();
          if (token.trim()) void show();
        }}
      >
        <h1 className="flex items-center gap-2 text-lg font-semibold tracking-tight">
          <Logo />
          needle
        </h1>
        <Provider offered={offered} />
        <Advice hasProvider={Boolean(offered.oidc_url)} />
        <label htmlFor="token" className="mt-4 block text-sm font-medium">
          Token
        </label>
        <input
          id="token"
          type="password"
          className="field mt-1 w-full font-mono"
          autoComplete="current-password"
          autoCapitalize="off"
          spellCheck={false}
          placeholder="ndl_read_…"
          value={token}
          onChange={(event) => setToken(event.target.value)}
          aria-invalid={problem !== undefined}
          aria-describedby="token-problem"
        />
        <p id="token-problem" role="alert" className="mt-2 min-h-5 text-sm text-error">
          {problem}
        </p>
        <button
          type="submit"
          className={offered.oidc_url ? "button mt-2" : "button button-primary mt-2"}
          disabled={!token.trim() || pending}
        >
          Sign in
        </button>
      </form>
    </main>
  );
}

function Advice({ hasProvider }: { hasProvider: boolean }) {
  if (IS_OF_FILES) {
    return (
      <p className="mt-3 text-muted">
        Open the link that <code className="font-mono">needle open</code> has printed, or enter the
        token from that link.
      </p>
    );
  }
  return (
    <p className="mt-3 text-muted">
      {hasProvider ? "Or use" : "Sign in with"} a token. To create one, run{" "}
      <code className="font-mono">needle token create --scope read</code> on the server.
    </p>
  );
}

function Provider({ offered: { oidc_url: url, problem } }: { offered: Session }) {
  if (!url) return null;
  const page = location.pathname.slice(BASE.length) + location.search + location.hash;
  return (
    <div className="mt-4 border-b border-line pb-4">
      <a
        href={`${url}?${new URLSearchParams({ page })}`}
        className="button button-primary w-full justify-center"
      >
        Continue with single sign-on
      </a>
      {problem && (
        <p role="alert" className="mt-2 text-sm wrap-anywhere text-error">
          The sign-in failed: {problem}
        </p>
      )}
    </div>
  );
}
