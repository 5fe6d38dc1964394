// Gives a key of a whole node a record that no call of this release would produce at once.
import { nodeId } from "../../../src/base/ids.ts";
import { changeRecords } from "../../../src/core/services/change-records.ts";
import { needKey, putKey } from "../../../src/core/services/keys/change-key.ts";
import { keySearch } from "../../../src/core/services/keys/find-key.ts";
import { nodeCaller } from "../../../src/core/services/node-caller.ts";
import type { Key } from "../../../src/generated/record-types.ts";
import type { DevNode } from "../../cli/dev-node.ts";
import { hangMs } from "../../support/waiting.ts";

export async function changeStoredKey(
  { services: deps, client }: DevNode,
  keyId: string,
  change: (key: Key) => Key,
): Promise<void> {
  const self = nodeId(String((await client.status()).nodeId));
  const caller = nodeCaller(deps, self, { deadlineMs: deps.clock.monotonicMs() + hangMs });
  await changeRecords({ deps, caller }, (records) => {
    const key = needKey({ ...keySearch(deps), records }, keyId);
    putKey(records, change(key), deps.group.stateTime());
  });
}
