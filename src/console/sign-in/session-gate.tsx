// Renders its children only while the browser has a session.
import { Suspense, useEffect, useState, type ReactNode } from "react";
import { post, sessionEvents } from "../api.ts";
import { arrive, isForSignIn, loadSession, type Arrival, type Session } from "./session.ts";
import { SignInPage } from "./sign-in-page.tsx";

/** How often a node that is sealed, unreachable or without a leader is checked again. */
const retryMs = 3_000;
const activityMs = 60_000;

/** Outside any component, because a link can be spent only once. */
const start = arrive().then(async (arrival) => ({ arrival, session: await loadSession() }));

/** Says why a link has failed in a browser that has a session, and so shows no sign-in page. */
export async function findLinkFailure(): Promise<string | undefined> {
  const { arrival, session } = await start;
  if (session.state !== "signed_in" || !arrival.notice?.startsWith("link_")) return undefined;
  const isUsed = arrival.notice === "link_invalid";
  const what = isUsed ? "has expired or was already used" : "could not be checked";
  return `This link ${what}, so you are still signed in as before.`;
}

addEventListener("hashchange", () => {
  if (isForSignIn(location.hash)) location.reload();
});

export function SessionGate({ children }: { readonly children: ReactNode }): ReactNode {
  const [{ arrival, session }, setState] = useState<{ arrival?: Arrival; session?: Session }>({});
  const [ending, setEnding] = useState<string>();
  const isSignedIn =
    session?.state === "signed_in" && (arrival?.cli ?? arrival?.code) === undefined;

  useEffect(() => {
    void start.then(setState);
    const onEnded = (event: Event): void => {
      setEnding((first) => first ?? (event as CustomEvent<string>).detail);
    };
    sessionEvents.addEventListener("ended", onEnded);
    return () => {
      sessionEvents.removeEventListener("ended", onEnded);
    };
  }, []);

  // Reloading leaves nothing in memory. The application is unmounted first, so that no warning
  // about unsaved changes can keep its data on the screen.
  useEffect(() => {
    if (ending === undefined) return;
    const path = ending === "ended" ? location.pathname + location.search : "/console/";
    history.replaceState(null, "", `${path}#notice=${ending}`);
    location.reload();
  }, [ending]);

  useEffect(() => {
    if (session === undefined || isSignedIn) return undefined;
    if (session.state !== "sealed" && session.hasLeader === true) return undefined;
    const timer = setTimeout(() => void refresh(), retryMs);
    return () => {
      clearTimeout(timer);
    };
  }, [session, isSignedIn]);

  useEffect(() => (isSignedIn ? reportActivity() : undefined), [isSignedIn]);

  async function refresh(): Promise<void> {
    const next = await loadSession();
    setState((before) => ({ ...before, session: next }));
  }

  if (arrival === undefined || session === undefined || ending !== undefined) return null;
  if (isSignedIn) return <Suspense>{children}</Suspense>;
  return <SignInPage session={session} arrival={arrival} onSignedIn={refresh} />;
}

/** Typing and clicking restart the idle limit, even where they cause no request. */
function reportActivity(): () => void {
  const listening = new AbortController();
  let reportedAt = Date.now();
  const onInput = (): void => {
    if (Date.now() - reportedAt < activityMs) return;
    reportedAt = Date.now();
    post("session", {}).catch(() => undefined);
  };
  for (const type of ["keydown", "pointerdown", "wheel"]) {
    addEventListener(type, onInput, { capture: true, passive: true, signal: listening.signal });
  }
  return () => {
    listening.abort();
  };
}
