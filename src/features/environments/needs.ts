// What a read of an environment needs, whichever principal makes it. The server inspects the values
// to follow their references. No value leaves, so no read is recorded.
import { RefusedError } from "../../contract/errors/errors.ts";
import { ResolveError } from "../../contract/references.ts";
import type { Needs } from "../../core/services/extensions.ts";
import type { OperationCall } from "../../core/services/operation-call.ts";
import { toReadEnvironment } from "./definitions.ts";
import { Resolution } from "./resolution.ts";
import { takeSnapshot } from "./snapshot.ts";
import { toRead } from "./sources.ts";

/** `planned` names the secrets of a batch that the call's view has already. */
export async function needsOf(
  call: OperationCall,
  folder: string,
  planned: readonly string[] = [],
): Promise<Needs | undefined> {
  try {
    const snapshot = await takeSnapshot(call, folder, planned);
    const unreadable = planned.length > 0 ? "peek" : "inspect";
    const resolution = new Resolution(call, snapshot, { unreadable, outside: "skip" });
    for (const variable of (await resolution.variables()).values()) {
      // A broken variable does not change what the others need.
      await resolution.render(variable).catch(ignoreProblem);
    }
    const reads = [...resolution.needed.values()];
    const names = new Set(reads.map(({ secret }) => secret.name));
    const includes = snapshot.folders.slice(0, -1).map(({ prefix }) => prefix);
    const uses = [...snapshot.used.keys()].filter((name) => !snapshot.contains(name));
    return {
      secrets: names,
      sources: [...includes, ...uses.filter((name) => names.has(name))],
      unused: uses.filter((name) => !names.has(name)),
      permissions: (reader) => [
        ...toReadEnvironment(reader, folder),
        ...reads.flatMap(({ secret, version }) => toRead(reader, secret, version, secret.name)),
      ],
    };
  } catch (error) {
    ignoreProblem(error);
    return undefined;
  }
}

function ignoreProblem(error: unknown): void {
  if (!(error instanceof ResolveError || error instanceof RefusedError)) throw error;
}
