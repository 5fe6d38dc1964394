// What undo reads, from the command line's client or from the console's.
import type { GetSecretHistoryResponse } from "../../../generated/public-contract.ts";

export type History = GetSecretHistoryResponse;

export interface Value {
  readonly secretString?: string | undefined;
  readonly secretBinary?: Uint8Array | undefined;
}

export interface UndoSource {
  readonly history: (secretId: string, at: number) => Promise<History>;
  readonly value: (secretId: string, versionId: string) => Promise<Value>;
  /** Why one secret cannot be read. Rethrows an error that is not about that secret. */
  readonly problem: (error: unknown) => string;
}

export function isSameValue(one: Value, other: Value): boolean {
  const [ours, theirs] = [one.secretBinary, other.secretBinary];
  return (
    one.secretString === other.secretString &&
    ours?.length === theirs?.length &&
    (ours?.every((byte, at) => byte === theirs?.[at]) ?? true)
  );
}
