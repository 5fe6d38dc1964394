// Validates an operation, then runs it on this node or forwards it to the leader once. Callers
// reach it through api/pipeline.ts; the node's own jobs call it directly.
import type { RequestContext, ContextTag } from "../../access/access-attributes.ts";
import { parseSecretId } from "../../../base/arn.ts";
import { refuseCall, RefusedError } from "../../../contract/errors/errors.ts";
import type { ForwardedResponse, RaftGroup, ReceivedRequest } from "../../consensus/raft-group.ts";
import type { Keyring } from "../../crypto/keyring.ts";
import type { SecretRecord } from "../../secrets/secret.ts";
import type { Caller, RequestSubject } from "../authorization/caller.ts";
import { IndexNotingGroup, provenByEntry, type NotedIndex } from "./group-in-call.ts";
import {
  type Handler,
  type OperationCall,
  type Handlers,
  requireToken,
} from "../operation-call.ts";
import {
  decodeRequest,
  decodeResponse,
  encodeRequest,
  encodeResponse,
} from "../../../contract/codec.ts";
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
} from "../../../contract/operations.ts";
import { validateRequest } from "../../../contract/validate-request.ts";
import { requireKeyring, type ServiceDeps, writeOptionsIn } from "../deps.ts";
import { decodeOrigin, decodePrincipal, encodePrincipal } from "../principal-codec.ts";
import { addressedCaller } from "../regions/stand-in.ts";
import { requireOwnName } from "../node-caller.ts";
import { perform, type RequirementTable, type PendingRequirements } from "../requirements.ts";
import { requireAllowedName, requireAllowedSecretId } from "../secrets/find-secret.ts";
import { accessRequestIn } from "../authorization/authorization.ts";

export class Dispatcher {
  readonly #deps: ServiceDeps;
  readonly #handlers: Handlers;

  constructor(deps: ServiceDeps, handlers: Handlers) {
    this.#deps = deps;
    this.#handlers = handlers;
  }

  /**
   * Serves one call. Throws `RefusedError`; any other error is a bug or a broken dependency.
   *
   * Takes ownership of the request's binary secret values, and zeroes them however the call ends.
   */
  async call<Name extends OperationName>(
    operation: Name,
    caller: Caller,
    draft: DraftOf<Name>,
  ): Promise<ResponseOf<Name>> {
    try {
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
   * Serves a request that another node forwarded to this one as the leader. It is validated,
   * authorized and planned as if it had arrived here first. It is never forwarded again, because
   * two nodes that each believe the other is the leader would pass it back and forth.
   *
   * A `RefusedError` is returned as a response. Any other error is thrown, and the caller must
   * report to the forwarding node that the outcome is unknown.
   */
  async serveForwarded(request: ReceivedRequest): Promise<ForwardedResponse> {
    const subject: RequestSubject = {};
    try {
      const response = await this.#serveForwarded(request, subject);
      return { ok: true, ...response, ...subjectField(subject) };
    } catch (error) {
      if (error instanceof RefusedError) {
        return { ok: false, refusal: error.refusal, ...subjectField(subject) };
      }
      throw error;
    } finally {
      request.body.fill(0);
    }
  }

  async #serveForwarded(
    request: ReceivedRequest,
    subject: RequestSubject,
  ): Promise<Omit<Extract<ForwardedResponse, { ok: true }>, "ok">> {
    const operation = operationNamed(request.operation);
    if (operation === undefined || !isForLeader(operation)) {
      throw refuseCall("unknown_operation", {});
    }
    // A sealed leader transfers leadership, so the forwarding node should wait for the next leader.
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
      subject,
      onAllowed: (action: string, by: string) => {
        if (accessRequestIn(by) !== undefined) allowedBy = by;
        else if (action === policyAction(operation)) allowedBy ??= by;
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

  async #run<Name extends OperationName>(
    operation: Name,
    caller: Caller,
    draft: DraftOf<Name>,
    noted: NotedIndex,
  ): Promise<ResponseOf<Name>> {
    const request = validateRequest(operation, draft);
    const handler = this.#handlerOf(operation);
    requireKeyring(this.#deps.keys);

    requireTokenAndName(operation, request);
    const table = this.#deps.extensions.requirements as RequirementTable<Name, PendingRequirements>;
    const usage = new BilledCall(this.#deps, caller, operation, request);
    const counted: Handler<Name> = (call, valid) => {
      if (operation !== "ChangeSecrets") usage.count("authorized");
      return handler(call, valid);
    };
    const writeOptions = writeOptionsIn(request);
    const run = (group: RaftGroup): Promise<ResponseOf<Name>> => {
      const deps = { ...this.#deps, group: new IndexNotingGroup(group, noted), operation };
      return perform(
        new CallInHand(writeOptions ? { ...deps, writeOptions } : deps, caller, request),
        { name: operation, table, handler: counted },
        request,
        caller.subject,
      );
    };
    const { group } = this.#deps;
    const isWrite = isSecretOperation(operation) && operationKind(operation) === "write";
    try {
      const response = await (isWrite ? provenByEntry(group, caller, run) : run(group));
      // A batch is authorized step by step, so only success proves that every step was allowed.
      usage.count("authorized");
      return response;
    } finally {
      usage.count("not authorized");
    }
  }

  async #forward<Name extends OperationName>(
    operation: Name,
    caller: Caller,
    draft: DraftOf<Name>,
  ): Promise<ResponseOf<Name>> {
    // Reject locally what this node can check, so that invalid requests do not load the leader.
    validateRequest(operation, draft);
    this.#handlerOf(operation);
    requireKeyring(this.#deps.keys);

    const body = encodeRequest(operation, draft);
    try {
      const { principal, requestId, deadlineMs, signal } = caller;
      const reply = await this.#deps.group.forward({
        operation,
        body,
        principal: encodePrincipal(principal, caller),
        requestId,
        deadlineMs,
        signal,
      });
      if (caller.subject !== undefined) Object.assign(caller.subject, reply.subject);
      if (!reply.ok) {
        const { facts } = reply.refusal;
        if ("decision" in facts && facts.decision !== undefined) caller.onDenied?.(facts.decision);
        throw new RefusedError(reply.refusal);
      }
      const response = decodeResponse(operation, reply.body);
      const { index, allowedBy } = reply;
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

function subjectField(subject: RequestSubject): Pick<ForwardedResponse, "subject"> {
  const { secret, key, grantsAccessTo, reads, protection } = subject;
  return (secret ?? key ?? grantsAccessTo ?? reads ?? protection) === undefined ? {} : { subject };
}

class CallInHand implements OperationCall {
  readonly deps: ServiceDeps;
  readonly caller: Caller;

  constructor(deps: ServiceDeps, caller: Caller, request: RequestContext) {
    this.deps = deps;
    this.caller = addressedCaller(deps, caller, request["secretId"] ?? request["arn"]);
  }

  /** Looked up on each use, because the node may have been sealed since the call began. */
  get keyring(): Keyring {
    return requireKeyring(this.deps.keys);
  }
}

/** AWS runs these checks before authorization, in this order. They need no read barrier. */
function requireTokenAndName(operation: OperationName, request: object): void {
  const { secretId, name, clientRequestToken } = request as DraftOf<"UpdateSecret"> &
    DraftOf<"CreateSecret">;
  if (operation === "RotateSecret" && clientRequestToken === undefined) {
    throw refuseCall("rotation_token_missing", {});
  }
  if (isSecretOperation(operation) && operations[operation].retry.startsWith("token")) {
    requireToken(clientRequestToken);
  }
  if (secretId !== undefined) requireAllowedSecretId(secretId);
  if (operation === "CreateSecret") requireAllowedName(name ?? "");
}

/**
 * Counts the calls that AWS would bill, whatever their outcome, on the node that runs them. Each
 * change in a batch counts as a call. BatchGetSecretValue also counts each secret that it reads.
 */
class BilledCall {
  readonly #deps: ServiceDeps;
  readonly #principal: Caller["principal"];
  /** The tags that each call is charged to. Emptied once the calls are counted. */
  #calls: readonly (readonly ContextTag[] | undefined)[] = [];

  constructor(deps: ServiceDeps, { principal }: Caller, operation: OperationName, request: object) {
    this.#deps = deps;
    this.#principal = principal;
    if (isSecretOperation(operation)) {
      const { secretId, tags } = request as DraftOf<"TagResource">;
      this.#calls = [secretId === undefined ? tags : tagsOf(deps, secretId)];
    } else if (operation === "ChangeSecrets") {
      const { changes = [] } = request as RequestOf<"ChangeSecrets">;
      this.#calls = changes.map(({ name, tags }) => tagsOf(deps, name) ?? tags);
    }
  }

  /**
   * Only the first invocation has an effect. Unauthorized calls are counted without tags, so a
   * caller without permission can neither charge an existing tag nor introduce a new one.
   */
  count(outcome: "authorized" | "not authorized"): void {
    for (const tags of this.#calls) {
      this.#deps.callCounts.count(this.#principal, outcome === "authorized" ? tags : undefined);
    }
    this.#calls = [];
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
  if ("plaintext" in draft && draft.plaintext instanceof Uint8Array) draft.plaintext.fill(0);
  if (!("changes" in draft)) return;
  const { changes = [] } = draft as DraftOf<"ChangeSecrets">;
  for (const { versions = [] } of changes) versions.forEach(wipeBinary);
}
