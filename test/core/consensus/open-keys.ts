// Has every node of a running region open its keys.
import type { NodeId } from "../../../src/base/ids.ts";
import type { KeyringService } from "../../../src/core/services/unsealing/keyring-service.ts";
import type { RunningRegion } from "./running-region.ts";

/** Whoever leads makes them, and leaves it to the next when it leads no longer. */
export async function openKeys(
  region: RunningRegion,
  keysOf: (node: NodeId) => KeyringService | undefined,
): Promise<void> {
  for (;;) {
    const { id, node } = await region.leader();
    if (node.view.keyring() !== undefined) break;
    await keysOf(id)?.poll();
    await new Promise(setImmediate);
  }
  for (const [id, node] of region.running) {
    await region.until(() => node.view.keyring());
    await keysOf(id)?.poll();
  }
}
