// What the random tests of protection need of the servers that they write to.
import { HoldfastError } from "../../../../../src/client/call-errors.ts";
import type { HoldfastClient } from "../../../../../src/client/client.ts";
import type { StateView } from "../../../../../src/core/machine/state-view.ts";

export type Api = "gRPC" | "AWS" | "console";
export type Request = Record<string, unknown>;

export interface Credentials {
  readonly token: string;
  readonly accessKeyId?: string | undefined;
  readonly secretAccessKey?: string | undefined;
}

export interface Write {
  readonly operation: string;
  readonly request: Request;
  readonly api: Api;
  /** Without credentials, the administrator writes. */
  readonly writer?: Credentials | undefined;
}

export interface Outcome {
  /** A write is `rejected` for an environment's sake, and has `failed` for any other reason. */
  readonly kind: "accepted" | "rejected" | "failed";
  readonly message?: string;
}

export interface Stage {
  readonly apis: readonly Api[];
  readonly hasLeases: boolean;
  /** The state of the region that takes the writes. */
  readonly view: StateView;
  /** Without credentials, the client is the administrator's. */
  client(credentials?: Credentials): HoldfastClient;
  write(write: Write): Promise<Outcome>;
  /** Resolves once every rotation has ended, or has met a problem. */
  finishRotations(): Promise<void>;
}

export async function writeWith(
  client: HoldfastClient,
  { operation, request }: Pick<Write, "operation" | "request">,
): Promise<Outcome> {
  const method = operation.replace(/^./, (first) => first.toLowerCase()) as "deleteSecret";
  try {
    await client[method](request as never);
    return { kind: "accepted" };
  } catch (error) {
    if (!(error instanceof HoldfastError)) throw error;
    const isRejected = /^(?:environment_protected|environments_broken|review_required)$/.test(
      error.code,
    );
    return { kind: isRejected ? "rejected" : "failed", message: `${error.code}: ${error.message}` };
  }
}
