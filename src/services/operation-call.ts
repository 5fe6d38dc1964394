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
import type { Asker, Resource } from "./authorization/authorization.ts";
import type { Caller } from "./authorization/caller.ts";
import type { ServiceParts } from "./parts.ts";

export interface OperationCall {
  readonly parts: ServiceParts;
  readonly caller: Caller;
  /** Open: with an operation on secrets, a locked node does not come this far. */
  readonly keyring: Keyring;
  /** What the request says that policies may ask about. */
  readonly asked?: RequestFacts | undefined;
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
    parts = call.parts,
    caller = call.caller,
    asked = call.asked,
  }: Partial<Omit<OperationCall, "keyring">>,
): OperationCall {
  return {
    parts,
    caller,
    asked,
    get keyring() {
      return call.keyring;
    },
  };
}

/** Who asks for what a call needs. `asked`: what the request says of it. */
export function askerOf(
  { principal, sourceIp, userAgent, onAllowed, onDenied }: Caller,
  asked: RequestFacts | undefined,
): Asker {
  return { principal, sourceIp, userAgent, onAllowed, onDenied, asked };
}

/** Whoever calls has passed a read barrier. Throws `access_denied`. */
export function requireAllowed(
  { parts, caller, asked }: Pick<OperationCall, "parts" | "caller" | "asked">,
  action: OperationName,
  resource: Resource | undefined,
): void {
  const refusal = parts.authorize(askerOf(caller, asked), policyAction(action), resource);
  if (refusal !== undefined) throw new RefusedError(refusal);
}

/**
 * The same, behind a read barrier: before it this node may not have heard yet what somebody was
 * denied meanwhile, or signed in with and lost. Throws `no_leader` and `timed_out` too.
 */
export async function requireAllowedNow(
  call: Pick<OperationCall, "parts" | "caller" | "asked">,
  action: OperationName,
  resource: Resource | undefined,
): Promise<void> {
  await call.parts.group.readBarrier(call.caller);
  requireAllowed(call, action, resource);
}

/** Proposes a command, and throws if the state machine rejects it. */
export async function propose<C extends Command>(
  { parts, caller }: Pick<OperationCall, "parts" | "caller">,
  command: C,
): Promise<ReplyTo<C>> {
  requireWaiting({ parts, caller });
  const outcome = await parts.group.propose(command, caller);
  if (!outcome.ok) throw new RefusedError(outcome.refusal);
  return outcome.reply;
}

/** Throws `timed_out`: what nobody waits for any more is not begun. */
function requireWaiting({ parts, caller }: Pick<OperationCall, "parts" | "caller">): void {
  const isLate = caller.deadlineMs <= parts.clock.monotonicMs();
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
