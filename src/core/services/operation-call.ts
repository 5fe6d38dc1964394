// The context that a handler receives, and the steps that handlers share.
import { refuseCall, RefusedError } from "../../contract/errors/errors.ts";
import type { OperationName, RequestOf, ResponseOf } from "../../contract/operations.ts";
import type { Keyring } from "../crypto/keyring.ts";
import type { Command, ReplyTo } from "../machine/command.ts";
import type { Caller, RequestSubject } from "./authorization/caller.ts";
import type { ServiceDeps } from "./deps.ts";
import type { RecordReader } from "../storage/codecs/record-table.ts";

export interface OperationCall {
  readonly deps: ServiceDeps;
  readonly caller: Caller;
  /** Unsealed: a sealed node rejects an operation on secrets before it reaches the handler. */
  readonly keyring: Keyring;
}

/** A call whose requirements are met. Only `perform` in requirements.ts makes one. */
export interface AuthorizedCall extends OperationCall {
  readonly subject: RequestSubject;
  /**
   * Evaluates the requirements again, on the current state. A plan passes its `records`, and then
   * commits only if what they read is unchanged. Returns a promise only if it must wait.
   */
  reauthorize(records?: RecordReader): Promise<void> | undefined;
}

/** A request that proposes changes, or a node's own job, which has no requirements. */
export type ProposingCall = Pick<OperationCall, "deps" | "caller"> &
  Partial<Pick<AuthorizedCall, "reauthorize">>;

/** Gets a validated request, in the event-loop turn that authorized it. Throws `RefusedError`. */
export type Handler<Name extends OperationName> = (
  call: AuthorizedCall,
  request: RequestOf<Name>,
) => Promise<ResponseOf<Name>>;

/** The same call with another caller or other dependencies. A spread would lose its keyring. */
export function callWith(
  call: OperationCall,
  { deps = call.deps, caller = call.caller }: Partial<Omit<OperationCall, "keyring">>,
): OperationCall {
  return {
    deps,
    caller,
    get keyring() {
      return call.keyring;
    },
  };
}

/**
 * Proposes a command, and throws if it is rejected. Every command must go through this function,
 * because it is where the server keeps a write from stopping an environment.
 */
export async function propose<C extends Command>(
  { deps, caller }: Pick<OperationCall, "deps" | "caller">,
  command: C,
): Promise<ReplyTo<C>> {
  requireWaiting({ deps, caller });
  const guarded = deps.extensions.environments?.guardWrite({ deps, caller }, command);
  if (guarded !== undefined) return guarded;
  const outcome = await deps.group.propose(command, caller);
  if (!outcome.ok) throw new RefusedError(outcome.refusal);
  return outcome.reply;
}

/** Throws `timed_out` if the deadline has passed or the caller has cancelled. */
export function requireWaiting({ deps, caller }: Pick<OperationCall, "deps" | "caller">): void {
  const isLate = caller.deadlineMs <= deps.clock.monotonicMs();
  if (isLate || caller.signal?.aborted === true) throw refuseCall("timed_out", {});
}

/**
 * Throws `client_request_token_missing`. The API model makes the token optional because SDKs fill
 * it in; AWS rejects a call without one before it looks up the secret.
 */
export function requireToken(token: string | undefined): string {
  if (token === undefined) throw refuseCall("client_request_token_missing", {});
  return token;
}

export type HandlersFor<Names extends OperationName> = { readonly [Name in Names]: Handler<Name> };

export type Handlers = Partial<HandlersFor<OperationName>>;
