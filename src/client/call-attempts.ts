// The outcomes of one attempt of a call at one node, and what the caller gets from each.
import type { ServiceError } from "@grpc/grpc-js";
import { takeFromWire, type Message } from "../base/message-shape.ts";
import type { CallName } from "../contract/operations.ts";
import { messageShapes } from "../generated/public-contract.ts";
import { failureOf, unreachable, type Failure, type HoldfastError } from "./call-errors.ts";
import type { NodeConnection, UnaryResult } from "./node-connection.ts";

export interface BegunStream {
  readonly first: IteratorResult<Message>;
  readonly rest: AsyncGenerator<Message>;
}

interface Responded<Reply> {
  readonly kind: "reply";
  readonly reply: Reply;
}

export type Failed =
  | ({ readonly kind: "failure" } & Failure)
  /** Nothing was sent, or only a read. */
  | { readonly kind: "unreachable"; readonly node: NodeConnection };

export type Attempt<Reply = object> = Responded<Reply> | Failed;

export type Success = Extract<UnaryResult, { readonly ok: true }>;

/** The failed attempts of one call. */
export interface FailureCounts {
  readonly all: number;
  readonly unreachable: number;
  readonly throttled: number;
}

/** Enough for a change of leader. */
const maxLeaseAttempts = 3;
/** A node that accepts no connection in this time is skipped. */
export const connectMs = 1_500;

export function decode(name: CallName, message: Message): object {
  return takeFromWire(messageShapes, `${name}Response`, message);
}

export async function* decodedMessages(
  name: CallName,
  { first, rest }: BegunStream,
): AsyncGenerator<object> {
  try {
    for (let next = first; next.done !== true; next = await rest.next()) {
      yield decode(name, next.value);
    }
  } catch (error) {
    throw failureOf(error as ServiceError, "read").error;
  } finally {
    await rest.return(undefined);
  }
}

export function isFinal(result: Failed, { all }: FailureCounts): boolean {
  if (result.kind !== "failure") return false;
  if (result.error.code === "lease_unavailable") return all >= maxLeaseAttempts;
  return result.again === "give_up" || result.error.code === "lease_elsewhere";
}

export async function errorOf(result: Failed): Promise<HoldfastError> {
  if (result.kind === "failure") return result.error;
  return unreachable(result.node.endpoint, await result.node.explain(connectMs));
}

/** A node queues reads of environments, whose names end with a slash, in an ARN too. */
export function mayQueue(method: CallName, request: object): boolean {
  const { secretId = "", secretIdList = [secretId] } = request as {
    secretId?: string;
    secretIdList?: readonly string[];
  };
  return method === "GetEnvironment" || secretIdList.some((id) => /\/(-\w{6})?$/.test(id));
}
