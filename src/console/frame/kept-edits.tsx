// When the session ends during an edit, the console is hidden but stays in memory, until the same
// principal has signed in again. That happens in another tab: single sign-on leaves the page.
import Alert from "@cloudscape-design/components/alert";
import Button from "@cloudscape-design/components/button";
import { Activity, useEffect, useState, type ReactNode } from "react";
import { call, leaveSession, sessionEvents, type ResponseOf } from "../api.ts";
import { loadSession } from "../sign-in/session.ts";
import { queryClient } from "../ui/calls.ts";
import { href } from "../ui/links.ts";
import { Actions } from "../ui/page.tsx";
import { hasUnsaved } from "../ui/unsaved.tsx";

const pollMs = 2000;
/** An edit may hold a value, which must not stay in an abandoned browser. */
const keptMs = 3_600_000;

async function signedInArn(): Promise<string | undefined> {
  if ((await loadSession()).state !== "signed_in") return undefined;
  return (await call("WhoAmI", {}).catch(() => undefined))?.arn;
}

export function KeptEdits({ children }: { readonly children: ReactNode }): ReactNode {
  // The ARN of the principal whose edits are kept.
  const [owner, setOwner] = useState<string>();
  useEffect(() => {
    const onRejected = (event: Event): void => {
      if (owner === undefined && !hasUnsaved()) return;
      event.preventDefault();
      setOwner(owner ?? queryClient.getQueryData<ResponseOf<"WhoAmI">>(["WhoAmI", {}])?.arn ?? "");
    };
    sessionEvents.addEventListener("rejected", onRejected);
    return () => {
      sessionEvents.removeEventListener("rejected", onRejected);
    };
  }, [owner]);
  useEffect(() => {
    if (owner === undefined) return undefined;
    const until = Date.now() + keptMs;
    const resume = async (): Promise<void> => {
      const arn = await signedInArn();
      if (Date.now() > until || (arn ?? owner) !== owner) leaveSession();
      else if (arn === owner) setOwner(undefined);
    };
    const poll = setInterval(() => void resume(), pollMs);
    return () => {
      clearInterval(poll);
    };
  }, [owner]);
  return (
    <>
      <Activity mode={owner === undefined ? "visible" : "hidden"}>{children}</Activity>
      {owner !== undefined && (
        <main className="sign-in">
          <Alert type="warning" header="Your session has ended">
            <p className="wrap">
              Your unsaved changes are kept in this tab for an hour. Sign in again as {owner}, and
              come back here.
            </p>
            <Actions>
              <Button variant="primary" target="_blank" href={href("/")}>
                Sign in in a new tab
              </Button>
              <Button onClick={leaveSession}>Discard changes</Button>
            </Actions>
          </Alert>
        </main>
      )}
    </>
  );
}
