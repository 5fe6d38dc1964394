// What undo reads, from the command line's client or from the console's.
import type { Value } from "../../../contract/secret-value.ts";
import type { GetSecretHistoryResponse } from "../../../generated/public-contract.ts";

export type History = GetSecretHistoryResponse;

/** `plain` is the version's mark, which says whether it is a setting. */
export type MarkedValue = Value & { readonly plain?: string | undefined };

export interface UndoSource {
  readonly history: (secretId: string, at: number) => Promise<History>;
  readonly value: (secretId: string, versionId: string) => Promise<MarkedValue>;
  /** Why one secret cannot be read. Rethrows an error that is not about that secret. */
  readonly problem: (error: unknown) => string;
}
