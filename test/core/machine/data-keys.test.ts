import assert from "node:assert/strict";
import { beforeEach, describe, it } from "mocha";
import { utf8 } from "../../../src/base/bytes.ts";
import { epochMs } from "../../../src/base/ids.ts";
import { applyCommand } from "../../../src/core/machine/apply.ts";
import type { Command, CommandOutcome } from "../../../src/core/machine/command.ts";
import { closedKeyVersions } from "../../../src/core/machine/data-keys.ts";
import { MemoryState } from "../../support/memory-state.ts";
import { markOf, type RewrappedDataKey } from "../../../src/core/secrets/data-keys.ts";
import type { NewVersion } from "../../../src/core/secrets/secret.ts";
import { limits, target } from "../secrets/example-secret.ts";

let state: MemoryState;

function apply(command: Command): CommandOutcome {
  const { changes, outcome } = applyCommand(state, { at: epochMs(1), command });
  state.absorb(changes);
  return outcome;
}

function version(versionId: string, keyRef = "k#1"): NewVersion {
  const value = { kind: "string", sealedValue: utf8("v"), sealedDataKey: utf8(versionId) } as const;
  return { versionId, keyRef, fingerprint: utf8(versionId), value };
}

const put = (of: NewVersion): Command => ({
  kind: "put_secret_value",
  ...target,
  version: of,
  stages: undefined,
  limits,
});

const update = (dataKeys: readonly RewrappedDataKey[], of?: NewVersion): Command => ({
  kind: "update_secret",
  ...target,
  description: undefined,
  type: undefined,
  kmsKeyId: "other",
  version: of,
  limits,
  dataKeys,
});

function rewrapped(versionId: string, more: Partial<RewrappedDataKey> = {}): RewrappedDataKey {
  const replaces = markOf(utf8(versionId));
  return { versionId, keyRef: "k#2", sealedDataKey: utf8("new"), replaces, ...more };
}

function close(keyRef: string): void {
  const content = new Uint8Array();
  const writes = [{ table: closedKeyVersions, id: keyRef, content }];
  assert.ok(apply({ kind: "change_records", expected: [], writes }).ok);
}

const refusal = (outcome: CommandOutcome): string => (outcome.ok ? "ok" : outcome.refusal.code);

function sealingOf(versionId: string) {
  const value = state.sealedValue(target.name, versionId);
  const keyRef = state.secret(target.name)?.versions.get(versionId)?.keyRef;
  return [keyRef, value && Buffer.from(value.sealedDataKey).toString()];
}

beforeEach(() => {
  state = new MemoryState();
  const created: Command = {
    kind: "create_secret",
    ...target,
    token: "v1",
    description: undefined,
    type: undefined,
    kmsKeyId: undefined,
    tags: undefined,
    version: version("v1"),
    limits,
  };
  assert.ok(apply(created).ok);
});

describe("a key version that is closed", () => {
  it("seals nothing that is applied later, and leaves all else as it was", () => {
    close("k#1");

    assert.equal(refusal(apply(put(version("v2")))), "records_changed");
    assert.equal(refusal(apply(update([rewrapped("v1", { keyRef: "k#1" })]))), "records_changed");
    assert.deepEqual([...(state.secret(target.name)?.versions.keys() ?? [])], ["v1"]);
    assert.equal(refusal(apply(put(version("v2", "k#2")))), "ok");
  });

  it("takes no data key from a walk through all secrets either", () => {
    close("k#2");

    const secrets = [{ ...target, dataKeys: [rewrapped("v1")] }];
    const outcome = apply({ kind: "rewrap_data_keys", secrets });

    assert.deepEqual(outcome, { ok: true, state: undefined, reply: { rewrapped: 0 } });
    assert.deepEqual(sealingOf("v1"), ["k#1", "v1"]);
  });
});

describe("update_secret with data keys", () => {
  it("replaces them together with the choice of the key, and no value", () => {
    const before = state.sealedValue(target.name, "v1");

    assert.equal(refusal(apply(update([rewrapped("v1")], version("v2", "k#2")))), "ok");

    assert.deepEqual(sealingOf("v1"), ["k#2", "new"]);
    assert.deepEqual(state.sealedValue(target.name, "v1")?.sealedValue, before?.sealedValue);
    assert.equal(state.secret(target.name)?.kmsKeyId, "other");
  });

  it("changes nothing when one of them is another by now", () => {
    assert.ok(apply(update([rewrapped("v1")])).ok);

    const late = apply(update([rewrapped("v1", { keyRef: "k#3", sealedDataKey: utf8("late") })]));

    assert.equal(refusal(late), "records_changed");
    assert.deepEqual(sealingOf("v1"), ["k#2", "new"]);
  });
});

describe("rewrap_data_keys", () => {
  it("replaces what fits, and is no change of a secret to anybody", () => {
    const before = state.secret(target.name);
    const secrets = [
      { ...target, dataKeys: [rewrapped("v1"), rewrapped("v9")] },
      { name: "gone", arn: target.arn, dataKeys: [rewrapped("v1")] },
    ];

    const { changes, outcome } = applyCommand(state, {
      at: epochMs(9),
      command: { kind: "rewrap_data_keys", secrets },
    });
    state.absorb(changes);

    assert.deepEqual(outcome, { ok: true, state: undefined, reply: { rewrapped: 1 } });
    assert.deepEqual(sealingOf("v1"), ["k#2", "new"]);
    assert.ok(changes.every(({ row }) => row !== "event"));
    assert.equal(state.secret(target.name)?.changedAt, before?.changedAt);
  });
});
