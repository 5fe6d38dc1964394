// Renders its children only while the browser has a session.
import { Suspense, useEffect, useState, type ReactNode } from "react";
import { post, sessionEvents } from "../api.ts";
import { SignInPage, type SessionState } from "./sign-in-page.tsx";

async function loadSession(): Promise<SessionState> {
  try {
    return (await post("session", {})) as SessionState;
  } catch {
    return { state: "unreachable" };
  }
}

export function SessionGate({ children }: { readonly children: ReactNode }): ReactNode {
  const [session, setSession] = useState<SessionState>();
  useEffect(() => {
    void loadSession().then(setSession);
    const reload = (): void => {
      location.reload();
    };
    sessionEvents.addEventListener("ended", reload);
    return () => {
      sessionEvents.removeEventListener("ended", reload);
    };
  }, []);

  if (session === undefined) return null;
  if (session.state === "signed_in") return <Suspense>{children}</Suspense>;
  return <SignInPage session={session} onSignedIn={() => void loadSession().then(setSession)} />;
}
