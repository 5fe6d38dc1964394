// Runs the scanner in the browser. The values bypass the query cache, and are dropped afterwards.
import { ValueLoader, type Coverage } from "../../features/scan/shared/load-values.ts";
import { Scanner, type Finding } from "../../features/scan/shared/scanner.ts";
import { KnownValues } from "../../features/scan/shared/values.ts";
import { ApiError, call } from "../api.ts";
import { clientWith } from "../ui/client.ts";

export interface Result extends Coverage {
  readonly findings: readonly Finding[];
  readonly isTruncated: boolean;
  readonly plainCount: number;
}

interface Options {
  readonly prefix: string;
  readonly includePlain: boolean;
  readonly signal: AbortSignal;
  readonly onProgress: (secrets: number) => void;
}

export async function scanText(
  text: string,
  { prefix, includePlain, signal, onProgress }: Options,
): Promise<Result> {
  const values = new KnownValues([], includePlain);
  const coverage = await new ValueLoader(values, {
    client: clientWith((operation, request) => call(operation, request, { signal })),
    // A browser has six connections to a host, and Watch takes one.
    concurrency: 4,
    codeOf: (error) => {
      const isOfRequest = error instanceof ApiError && ![0, 401].includes(error.status);
      if (isOfRequest && error.status < 500) return error.code;
      throw error;
    },
    onProgress,
  }).load([prefix]);
  const scanner = new Scanner(values);
  scanner.push(new TextEncoder().encode(text));
  const { plainCount } = values;
  return { ...coverage, plainCount, findings: scanner.end(), isTruncated: scanner.isTruncated };
}
