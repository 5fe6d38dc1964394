// Validates an operation, then runs it on this node or forwards it to the leader once. Callers
// reach it through api/pipeline.ts; the node's own jobs call it directly.
import type { RequestFacts, FactTag } from "../../access/access-facts.ts";
import { parseSecretId } from "../../base/arn.ts";
import { refuseCall, RefusedError } from "../../contract/errors/errors.ts";
import type { ForwardedAnswer, RaftGroup, ReceivedRequest } from "../../consensus/raft-group.ts";
import type { Keyring } from "../../crypto/keyring.ts";
import { featureLevel } from "../../machine/feature-level.ts";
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
import { perform, type RequirementTable, type PendingRequirements } from "../requirements.ts";
import { requirements } from "./requirements.ts";
import { requireAllowedName, requireAllowedSecretId } from "../secrets/find-secret.ts";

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
    const subject: RequestSubject = {};
    try {
      const response = await this.#answerForwarded(request, subject);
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

  async #answerForwarded(
    request: ReceivedRequest,
    subject: RequestSubject,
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
      subject,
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
    const table = requirements as RequirementTable<Name, PendingRequirements>;
    const usage = new BilledCall(this.#deps, caller, operation, request);
    const counted: Handler<Name> = (call, valid) => {
      if (operation !== "ChangeSecrets") usage.count("authorized");
      return handler(call, valid);
    };
    const run = (group: RaftGroup): Promise<ResponseOf<Name>> => {
      const deps = { ...this.#deps, group: new IndexNotingGroup(group, noted) };
      return perform(
        new CallInHand(deps, caller, request),
        { name: operation, table, handler: counted },
        request,
        caller.subject,
      );
    };
    const { group } = this.#deps;
    const isWrite = isSecretOperation(operation) && operationKind(operation) === "write";
    try {
      const response = await (isWrite ? provenByEntry(group, caller, run) : run(group));
      // A batch is authorized step by step, so only its success shows that all of it was.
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
      if (caller.subject !== undefined) Object.assign(caller.subject, answer.subject);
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

function subjectField(subject: RequestSubject): Pick<ForwardedAnswer, "subject"> {
  return (subject.secret ?? subject.grantsAccessTo) === undefined ? {} : { subject };
}

class CallInHand implements OperationCall {
  readonly deps: ServiceDeps;
  readonly caller: Caller;

  constructor(deps: ServiceDeps, caller: Caller, request: RequestFacts) {
    this.deps = deps;
    this.caller = addressedCaller(deps, caller, request["secretId"] ?? request["arn"]);
  }

  /** As it is when a handler needs it: the node may have been sealed since. */
  get keyring(): Keyring {
    return requireKeyring(this.deps.keys);
  }
}

/** AWS checks these before it authorizes, in this order. They need no read barrier. */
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
class BilledCall {
  readonly #deps: ServiceDeps;
  readonly #principal: Caller["principal"];
  /** The tags that each call is charged to. Empty once they are counted. */
  #calls: readonly (readonly FactTag[] | undefined)[] = [];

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

  /** Only the first call counts. A caller without rights cannot charge a tag, or invent one. */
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
  if (!("changes" in draft)) return;
  const { changes = [] } = draft as DraftOf<"ChangeSecrets">;
  for (const { versions = [] } of changes) versions.forEach(wipeBinary);
}
