// What a handler of an operation is given, and the steps that handlers share: ask whether the
// caller may, propose, and turn a refusal into the error that leaves.
import type { RequestFacts } from "../access/access-facts.ts";
import { refuseCall, RefusedError } from "../contract/errors/errors.ts";
import {
  policyAction,
  type OperationName,
  type RequestOf,
  type ResponseOf,
} from "../contract/operations.ts";
import type { Keyring } from "../crypto/keyring.ts";
import type { Command, ReplyTo } from "../machine/command.ts";
import type { Requester, Resource } from "./authorization/authorization.ts";
import type { Caller } from "./authorization/caller.ts";
import type { ServiceDeps } from "./deps.ts";

export interface OperationCall {
  readonly deps: ServiceDeps;
  readonly caller: Caller;
  /** Open: with an operation on secrets, a locked node does not come this far. */
  readonly keyring: Keyring;
  /** What the request says that policies may ask about. */
  readonly context?: RequestFacts | undefined;
}

/** Answers a request that meets the model. Throws `RefusedError`. */
export type Handler<Name extends OperationName> = (
  call: OperationCall,
  request: RequestOf<Name>,
) => Promise<ResponseOf<Name>>;

/** The same call with another caller, or other parts. Spread, it would lose its keyring. */
export function callWith(
  call: OperationCall,
  {
    deps = call.deps,
    caller = call.caller,
    context = call.context,
  }: Partial<Omit<OperationCall, "keyring">>,
): OperationCall {
  return {
    deps,
    caller,
    context,
    get keyring() {
      return call.keyring;
    },
  };
}

/** Who asks for what a call needs. `asked`: what the request says of it. */
export function requesterOf(
  { principal, sourceIp, userAgent, onAllowed, onDenied }: Caller,
  context: RequestFacts | undefined,
): Requester {
  return { principal, sourceIp, userAgent, onAllowed, onDenied, context };
}

/** Whoever calls has passed a read barrier. Throws `access_denied`. */
export function requireAllowed(
  { deps, caller, context }: Pick<OperationCall, "deps" | "caller" | "context">,
  action: OperationName,
  resource: Resource | undefined,
): void {
  const refusal = deps.authorize(requesterOf(caller, context), policyAction(action), resource);
  if (refusal !== undefined) throw new RefusedError(refusal);
}

/**
 * The same, behind a read barrier: before it this node may not have heard yet what somebody was
 * denied meanwhile, or signed in with and lost. Throws `no_leader` and `timed_out` too.
 */
export async function requireAllowedNow(
  call: Pick<OperationCall, "deps" | "caller" | "context">,
  action: OperationName,
  resource: Resource | undefined,
): Promise<void> {
  await call.deps.group.readBarrier(call.caller);
  requireAllowed(call, action, resource);
}

/** Proposes a command, and throws if the state machine rejects it. */
export async function propose<C extends Command>(
  { deps, caller }: Pick<OperationCall, "deps" | "caller">,
  command: C,
): Promise<ReplyTo<C>> {
  requireWaiting({ deps, caller });
  const outcome = await deps.group.propose(command, caller);
  if (!outcome.ok) throw new RefusedError(outcome.refusal);
  return outcome.reply;
}

/** Throws `timed_out`: what nobody waits for any more is not begun. */
function requireWaiting({ deps, caller }: Pick<OperationCall, "deps" | "caller">): void {
  const isLate = caller.deadlineMs <= deps.clock.monotonicMs();
  if (isLate || caller.signal?.aborted === true) throw refuseCall("timed_out", {});
}

/**
 * Throws `client_request_token_missing`. The model lets the token be absent because SDKs fill it
 * in; AWS refuses a call without one before it looks for the secret.
 */
export function requireToken(token: string | undefined): string {
  if (token === undefined) throw refuseCall("client_request_token_missing", {});
  return token;
}

export type Handlers = { readonly [Name in OperationName]?: Handler<Name> };
