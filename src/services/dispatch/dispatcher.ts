// Validates an operation, then runs it on this node or forwards it to the leader once. Callers
// reach it through api/pipeline.ts; the node's own jobs call it directly.
import type { RequestFacts } from "../../access/access-facts.ts";
import { parseSecretId } from "../../base/arn.ts";
import { refuseCall, RefusedError } from "../../contract/errors/errors.ts";
import type { ForwardedAnswer, RaftGroup, ReceivedRequest } from "../../consensus/raft-group.ts";
import type { Keyring } from "../../crypto/keyring.ts";
import { featureLevel } from "../../machine/feature-level.ts";
import type { SecretRecord } from "../../secrets/secret.ts";
import type { Caller } from "../authorization/caller.ts";
import { IndexNotingGroup, provenByEntry, type NotedIndex } from "./group-in-call.ts";
import { withKeyArn } from "../keys/find-key.ts";
import type { Handler, OperationCall, Handlers } from "../operation-call.ts";
import {
  decodeRequest,
  decodeResponse,
  encodeRequest,
  encodeResponse,
} from "../../contract/codec.ts";
import {
  isSecretOperation,
  operationKind,
  operationNamed,
  operations,
  policyAction,
  type DraftOf,
  type OperationName,
  type RequestOf,
  type ResponseOf,
} from "../../contract/operations.ts";
import { validateRequest } from "../../contract/validate-request.ts";
import { requireKeyring, type ServiceDeps } from "../deps.ts";
import { decodeOrigin, decodePrincipal, encodePrincipal } from "../principal-codec.ts";
import { addressedCaller } from "../stand-in.ts";
import { requireOwnName } from "../node-caller.ts";

export class Dispatcher {
  readonly #deps: ServiceDeps;
  readonly #handlers: Handlers;

  constructor(deps: ServiceDeps, handlers: Handlers) {
    this.#deps = deps;
    this.#handlers = handlers;
  }

  /**
   * Answers one call. Throws `RefusedError`; any other error is a bug or a broken dependency.
   *
   * Takes the bytes of a binary value over: they are wiped however the call ends.
   */
  async call<Name extends OperationName>(
    operation: Name,
    caller: Caller,
    draft: DraftOf<Name>,
  ): Promise<ResponseOf<Name>> {
    try {
      requireFeatureLevel(this.#deps.group, operation, draft);
      const runsHere = !isForLeader(operation) || this.#deps.group.leadership().kind === "leader";
      if (!runsHere) return await this.#forward(operation, caller, draft);
      const noted: NotedIndex = { index: undefined };
      const response = await this.#run(operation, caller, draft, noted);
      if (noted.index !== undefined) caller.onReflected?.(noted.index);
      return response;
    } finally {
      wipeBinary(draft);
    }
  }

  /**
   * Answers a request that another node forwarded to this one as the leader. It is checked,
   * authorized and planned as if it had come here first, and never forwarded again: two nodes that
   * take each other for the leader would pass it back and forth.
   *
   * A refusal is an answer; any other error is thrown, and the node that asked must be told that
   * the outcome is not known.
   */
  async serveForwarded(request: ReceivedRequest): Promise<ForwardedAnswer> {
    try {
      return { ok: true, ...(await this.#answerForwarded(request)) };
    } catch (error) {
      if (error instanceof RefusedError) return { ok: false, refusal: error.refusal };
      throw error;
    } finally {
      request.body.fill(0);
    }
  }

  async #answerForwarded(
    request: ReceivedRequest,
  ): Promise<Omit<Extract<ForwardedAnswer, { ok: true }>, "ok">> {
    const operation = operationNamed(request.operation);
    if (operation === undefined || !isForLeader(operation)) {
      throw refuseCall("unknown_operation", {});
    }
    // A leader without keys hands its lead on: whoever asks had better wait for the next.
    const isOpen = this.#deps.keys.keyring() !== undefined;
    const isLeading = this.#deps.group.leadership().kind === "leader";
    if (!isLeading || !isOpen) throw refuseCall("no_leader", {});

    const { requestId, deadlineMs, signal } = request;
    const principal = decodePrincipal(request.principal);
    requireOwnName(principal, request, operation);
    const noted: NotedIndex = { index: undefined };
    let allowedBy: string | undefined;
    const caller = {
      principal,
      ...decodeOrigin(request.principal),
      requestId,
      deadlineMs,
      signal,
      onAllowed: (action: string, by: string) => {
        if (action === policyAction(operation)) allowedBy ??= by;
      },
    };
    const draft = decodeRequest(operation, request.body);
    try {
      const response = await this.#run(operation, caller, draft, noted);
      return { body: encodeResponse(operation, response), index: noted.index, allowedBy };
    } finally {
      wipeBinary(draft);
    }
  }

  #run<Name extends OperationName>(
    operation: Name,
    caller: Caller,
    draft: DraftOf<Name>,
    noted: NotedIndex,
  ): Promise<ResponseOf<Name>> {
    const request = validateRequest(operation, draft);
    const handler = this.#handlerOf(operation);
    requireKeyring(this.#deps.keys);
    countCall(this.#deps, caller, operation, request);
    const run = (group: RaftGroup): Promise<ResponseOf<Name>> => {
      const deps = { ...this.#deps, group: new IndexNotingGroup(group, noted) };
      return handler(new CallInHand(deps, caller, request), request);
    };
    const { group } = this.#deps;
    const isWrite = isSecretOperation(operation) && operationKind(operation) === "write";
    return isWrite ? provenByEntry(group, caller, run) : run(group);
  }

  async #forward<Name extends OperationName>(
    operation: Name,
    caller: Caller,
    draft: DraftOf<Name>,
  ): Promise<ResponseOf<Name>> {
    // What this node can see to be wrong costs the leader nothing.
    validateRequest(operation, draft);
    this.#handlerOf(operation);
    requireKeyring(this.#deps.keys);

    const body = encodeRequest(operation, draft);
    try {
      const { principal, requestId, deadlineMs, signal } = caller;
      const answer = await this.#deps.group.forward({
        operation,
        body,
        principal: encodePrincipal(principal, caller),
        requestId,
        deadlineMs,
        signal,
      });
      if (!answer.ok) {
        const { facts } = answer.refusal;
        if ("decision" in facts && facts.decision !== undefined) caller.onDenied?.(facts.decision);
        throw new RefusedError(answer.refusal);
      }
      const response = decodeResponse(operation, answer.body);
      const { index, allowedBy } = answer;
      if (index !== undefined) caller.onReflected?.(index);
      if (allowedBy !== undefined) caller.onAllowed?.(policyAction(operation), allowedBy);
      return response;
    } finally {
      body.fill(0);
    }
  }

  #handlerOf<Name extends OperationName>(operation: Name): Handler<Name> {
    const handler: Handler<Name> | undefined = this.#handlers[operation];
    if (handler === undefined) throw refuseCall("operation_unimplemented", { operation });
    return handler;
  }
}

class CallInHand implements OperationCall {
  readonly deps: ServiceDeps;
  readonly caller: Caller;
  readonly context: RequestFacts;

  constructor(deps: ServiceDeps, caller: Caller, request: RequestFacts) {
    this.deps = deps;
    this.caller = addressedCaller(deps, caller, request["secretId"]);
    this.context = withKeyArn(deps, request);
  }

  /** As it is when a handler needs it: the node may have been sealed since. */
  get keyring(): Keyring {
    return requireKeyring(this.deps.keys);
  }
}

/** Throws `upgrade_under_way`. */
function requireFeatureLevel({ view }: RaftGroup, operation: OperationName, draft: object): void {
  const { since, newFields } = operations[operation];
  if (since === undefined || featureLevel(view) >= since) return;
  const isNew = newFields?.some((field) => Reflect.get(draft, field) !== undefined) ?? true;
  if (isNew) throw refuseCall("upgrade_under_way", {});
}

/**
 * Counts what AWS bills for, whatever its outcome, on the node that runs it. Each change of a batch
 * is a call. BatchGetSecretValue also counts each secret that it reads.
 */
function countCall(
  deps: ServiceDeps,
  { principal }: Caller,
  operation: OperationName,
  request: object,
): void {
  if (isSecretOperation(operation)) {
    const { secretId, tags } = request as DraftOf<"TagResource">;
    deps.callCounts.count(principal, secretId === undefined ? tags : tagsOf(deps, secretId));
  } else if (operation === "ChangeSecrets") {
    for (const { name, tags } of (request as RequestOf<"ChangeSecrets">).changes ?? []) {
      deps.callCounts.count(principal, tagsOf(deps, name) ?? tags);
    }
  }
}

function tagsOf({ identity, group }: ServiceDeps, secretId: string): SecretRecord["tags"] {
  const reference = parseSecretId(identity, secretId);
  return reference.kind === "elsewhere" ? undefined : group.view.secret(reference.name)?.tags;
}

function isForLeader(operation: OperationName): boolean {
  const kind = operationKind(operation);
  return kind === "write" || kind === "lead";
}

export function wipeBinary(draft: object): void {
  if ("secretBinary" in draft && draft.secretBinary instanceof Uint8Array) {
    draft.secretBinary.fill(0);
  }
  if (!("changes" in draft)) return;
  const { changes = [] } = draft as DraftOf<"ChangeSecrets">;
  for (const { versions = [] } of changes) versions.forEach(wipeBinary);
}
