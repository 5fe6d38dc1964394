// Reads a value in order to show it. The value lives in the state of the component that shows it,
// and nowhere else.
import { useEffect, useEffectEvent, useState } from "react";
import { call } from "../api.ts";
import { notify } from "../ui/notifications.tsx";
import { saveFile } from "../ui/save-file.ts";

export interface Value {
  readonly versionId?: string | undefined;
  readonly secretString?: string | undefined;
  readonly secretBinary?: Uint8Array | undefined;
}

export const shownSeconds = 30;

/** Without `versionId`, the current one. */
export function readValue(secretId: string, versionId?: string): Promise<Value> {
  return call("GetSecretValue", { secretId, versionId });
}

/** Calls `hide` some time after `shown` was set, and when the user switches to another tab. */
export function useAutoHide(shown: unknown, hide: () => void, seconds = shownSeconds): void {
  const onHide = useEffectEvent(hide);
  useEffect(() => {
    if (shown === undefined || shown === false) return undefined;
    const timer = setTimeout(onHide, seconds * 1000);
    const onVisibility = (): void => {
      if (document.hidden) onHide();
    };
    onVisibility();
    document.addEventListener("visibilitychange", onVisibility);
    return () => {
      clearTimeout(timer);
      document.removeEventListener("visibilitychange", onVisibility);
    };
  }, [shown, seconds]);
}

export interface Task {
  /** `name` tells the buttons of one task apart. */
  readonly start: (name: string, work: () => Promise<void>) => void;
  readonly pending: string | undefined;
  readonly error: unknown;
}

/** The progress and the error of reading values. It keeps no result. */
export function useTask(): Task {
  const [state, setState] = useState<Pick<Task, "pending" | "error">>(idle);
  const start: Task["start"] = (name, work) => {
    setState({ pending: name, error: undefined });
    work().then(
      () => {
        setState(idle);
      },
      (error: unknown) => {
        setState({ pending: undefined, error });
      },
    );
  };
  return { ...state, start };
}

const idle = { pending: undefined, error: undefined };

/** A string goes to the clipboard, and a binary value into a download. */
export async function copyValue(
  name: string,
  { secretString, secretBinary }: Value,
): Promise<void> {
  if (secretString !== undefined) {
    await navigator.clipboard.writeText(secretString);
    notify(`Copied the value of ${name}.`);
    return;
  }
  saveFile(name.slice(name.lastIndexOf("/") + 1), new Blob([new Uint8Array(secretBinary ?? [])]));
}

export const currentLabel = "AWSCURRENT";

export function currentVersionIn(
  versions: Readonly<Record<string, readonly string[]>>,
): string | undefined {
  return Object.keys(versions).find((id) => versions[id]?.includes(currentLabel));
}
