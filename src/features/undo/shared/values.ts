// What undo reads, from the command line's client or from the console's.
import type { Value } from "../../../contract/secret-value.ts";
import type { GetSecretHistoryResponse } from "../../../generated/public-contract.ts";

export type History = GetSecretHistoryResponse;

export interface UndoSource {
  readonly history: (secretId: string, at: number) => Promise<History>;
  readonly value: (secretId: string, versionId: string) => Promise<Value>;
  /** Why one secret cannot be read. Rethrows an error that is not about that secret. */
  readonly problem: (error: unknown) => string;
}
