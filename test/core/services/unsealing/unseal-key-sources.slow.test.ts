import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, describe, it } from "mocha";
import { KeyringService } from "../../../../src/core/services/unsealing/keyring-service.ts";
import {
  commandSource,
  type UnsealKeySource,
} from "../../../../src/core/services/unsealing/unseal-key-sources.ts";
import { keyInHand } from "../../../support/key-in-hand.ts";
import { numberedEntropy } from "../../../support/numbered-entropy.ts";
import { SetClock } from "../../../support/set-clock.ts";
import { SetTimers } from "../../../support/set-timers.ts";
import { SoloRaftGroup } from "../../../support/solo-raft-group.ts";
import { temporaryFolder, type TemporaryFolder } from "../../../support/temporary-folder.ts";
import { announceAll } from "../announced-members.ts";
import { home } from "../service-node.ts";
import { hangMs } from "../../../support/waiting.ts";

const entropy = numberedEntropy("key sources");

describe("a region whose unseal key a program keeps", () => {
  let folder: TemporaryFolder;

  before(async () => {
    folder = await temporaryFolder();
  });

  after(async () => {
    await folder[Symbol.asyncDispose]();
  });

  /** A program whose answers are those of a line of shell. */
  function source(name: string, line: string): UnsealKeySource {
    const file = join(folder.path, name);
    writeFileSync(file, `#!/bin/sh\n${line}\n`, { mode: 0o700 });
    return commandSource({ program: [file], timeoutMs: hangMs }, { home, entropy });
  }

  it("gets its keys, and opens them again, without anybody's hands", async () => {
    const program = source("fails", "exit 1");
    const working = source("copies", "cat");
    const timers = new SetTimers();
    const founder = service([working], new SoloRaftGroup(new SetClock(), announceAll()));
    await founder.keys.poll();
    const outage = service(
      [program],
      new SoloRaftGroup(new SetClock(), founder.group.view),
      timers,
    );
    const again = service([working], new SoloRaftGroup(new SetClock(), founder.group.view));

    await outage.keys.poll();
    await again.keys.poll();

    assert.equal(founder.group.view.keyring()?.source?.kind, "command");
    assert.deepEqual(again.keys.status(), { kind: "open" });
    const status = outage.keys.status();
    assert.ok(status.kind === "locked");
    assert.match(status.reason, /^The key program ".*" failed with exit code 1$/);
    assert.equal(timers.waits.length, 1, "it is asked again");
  });

  it("gets none from a program that does not give back what it wrapped", async () => {
    const forgetful = source("forgets", '[ "$1" = wrap ] && cat || head -c 32 /dev/zero');
    const { group, keys } = service([forgetful], new SoloRaftGroup(new SetClock(), announceAll()));

    await keys.poll();

    assert.equal(group.view.keyring(), undefined);
    const status = keys.status();
    assert.ok(status.kind === "locked");
    assert.match(status.reason, /did not return the key that it wrapped: check its unwrap step$/);
  });
});

function service(
  sources: readonly UnsealKeySource[],
  group: SoloRaftGroup,
  timers = new SetTimers(),
) {
  const parts = { ...keyInHand(undefined, timers), sources, group, home, entropy };
  return { group, keys: new KeyringService({ ...parts, clock: new SetClock() }) };
}
