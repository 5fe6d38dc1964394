// Calls that a user starts. This does not use TanStack's mutations, whose cache would keep each
// request and response, values included.
import { useState } from "react";
import type { Operation, RequestOf, ResponseOf } from "../api.ts";
import { WriteCancelled, type Consent } from "./consent.ts";
import { callWithGuard } from "./guarded-write.ts";
import { queryClient } from "./calls.ts";
import { notify, notifyError } from "./notifications.tsx";

export interface ChangeOptions<Op extends Operation> {
  /** The notification, such as "Deleted app/db." */
  readonly success?: string | ((response: ResponseOf<Op>, request: RequestOf<Op>) => string);
  readonly onSuccess?: (response: ResponseOf<Op>, request: RequestOf<Op>) => void;
  /** `inline`: the caller shows `error`, as a form or a dialog does. Default: a notification. */
  readonly errors?: "notify" | "inline";
  /** A page that shows the effect itself passes this, so that the user is not asked twice. */
  readonly consent?: Consent;
}

/** A request may need other calls first. Their failure is that of the change. */
export type Pending<Op extends Operation> = RequestOf<Op> | Promise<RequestOf<Op>>;

export interface Change<Op extends Operation> {
  /** Never rejects: resolves to undefined after a failure. */
  readonly run: (request: Pending<Op>) => Promise<ResponseOf<Op> | undefined>;
  readonly isPending: boolean;
  readonly error: Error | null;
  readonly reset: () => void;
}

export function useChange<Op extends Operation>(
  operation: Op,
  { success, onSuccess, errors = "notify", consent }: ChangeOptions<Op> = {},
): Change<Op> {
  const task = useTask(errors);
  const run: Change<Op>["run"] = (pending) =>
    task.run(async (): Promise<ResponseOf<Op>> => {
      const request = await pending;
      const response = await callWithGuard(operation, request, consent);
      if (success !== undefined) {
        notify(typeof success === "string" ? success : success(response, request));
      }
      onSuccess?.(response, request);
      return response;
    });
  return { ...task, run };
}

/** A change that takes any number of calls. */
export interface Task extends Omit<Change<Operation>, "run"> {
  readonly run: <Result>(calls: () => Promise<Result>) => Promise<Result | undefined>;
}

/** Refetches everything on screen, after a failure too: its outcome may be unknown. */
export function useTask(errors: "notify" | "inline" = "inline"): Task {
  const [isPending, setPending] = useState(false);
  const [error, setError] = useState<Error | null>(null);
  const run: Task["run"] = async (calls) => {
    setPending(true);
    setError(null);
    try {
      return await calls();
    } catch (failure) {
      if (failure instanceof WriteCancelled) return undefined;
      setError(failure as Error);
      if (errors === "notify") notifyError(failure);
      return undefined;
    } finally {
      setPending(false);
      void queryClient.invalidateQueries();
    }
  };
  const reset = (): void => {
    setError(null);
  };
  return { run, isPending, error, reset };
}
