// How a caller drives SwitchOver, FailOver and FailBack, for the command line and the console.
import type { FailBackRequest } from "../generated/public-contract.ts";

/** A name is sent as a prefix too: a release that knows only those must not move everything. */
export function moveScope({ prefix, name, dryRun }: FailBackRequest): FailBackRequest {
  return { prefix: name ?? prefix, name, dryRun };
}

export const defaultMoveWaitSeconds = 300;

interface Moved {
  readonly secrets?: number;
  readonly complete?: boolean;
}

/**
 * Each call continues where the last one stopped, and lagging replicas get time to catch up.
 * Returns the last response, with the secrets of all calls.
 */
export async function untilComplete<Response extends Moved>(
  send: () => Promise<Response>,
  waitSeconds: number,
  onProgress?: (soFar: Response) => void,
): Promise<Response> {
  const end = performance.now() + waitSeconds * 1_000;
  for (let secrets = 0; ;) {
    const response = await send();
    secrets += response.secrets ?? 0;
    const soFar = { ...response, secrets };
    onProgress?.(soFar);
    if (response.complete === true || performance.now() > end) return soFar;
    await new Promise((resolve) => setTimeout(resolve, 200));
  }
}
