// Any record that can be written down: every field at its extremes, absent where it may be.
import * as fc from "fast-check";
import { storedSecretArn } from "../../../src/base/arn.ts";
import { epochMs, logIndex, nodeId, term } from "../../../src/base/ids.ts";
import type { SealSource } from "../../../src/contract/seal-source.ts";
import type { KeyringRecord } from "../../../src/core/keys/keyring-record.ts";
import type { Command, Envelope } from "../../../src/core/machine/command.ts";
import type {
  JoinTokenRecord,
  MemberRecord,
  RemovedNode,
} from "../../../src/core/machine/member-record.ts";
import type { Counters } from "../../../src/core/machine/state-view.ts";
import type { Entry } from "../../../src/core/raft/input.ts";
import type { Placement } from "../../../src/core/secrets/placement.ts";
import type { NewVersion, SealedValue, SecretRecord } from "../../../src/core/secrets/secret.ts";
import {
  rotationSteps,
  runPurposes,
  runStates,
  type SecretRotation,
} from "../../../src/core/secrets/rotation.ts";
import type { SecretEvent, SecretEventKind } from "../../../src/core/secrets/secret-event.ts";
import type { Applied, Head } from "../../../src/core/storage/codecs/meta-rows.ts";
import type { DerivedProgress } from "../../../src/core/storage/state/derived-rows.ts";
import type { AddressBook } from "../../../src/core/storage/codecs/member-fields.ts";

function maybe<Value>(arbitrary: fc.Arbitrary<Value>): fc.Arbitrary<Value | undefined> {
  return fc.option(arbitrary, { nil: undefined, freq: 2 });
}

const counter = fc.oneof(
  fc.nat(300),
  fc.constantFrom(2 ** 31, 2 ** 32 - 1, 2 ** 32, Number.MAX_SAFE_INTEGER),
  fc.maxSafeNat(),
);
const uint32 = fc.oneof(fc.nat(100), fc.constant(2 ** 32 - 1));
const time = counter.map(epochMs);
export const anyTerm = counter.map(term);
export const anyIndex = counter.map(logIndex);
const bytes = fc.uint8Array({ maxLength: 40 });
/** Any text, but no half of a surrogate pair: that is not text. */
const text = fc.oneof(
  fc.constantFrom("", "__proto__"),
  fc.string({ unit: "grapheme", maxLength: 12 }),
);
const names = fc.array(text, { maxLength: 3 });
const id = fc.stringMatching(/^[a-z0-9._-]{1,8}$/).map(nodeId);

const someIds = fc.array(id, { maxLength: 3 });
const addresses = fc.record({ peer: text, grpc: text, https: text });
const role = fc.constantFrom("voter" as const, "learner" as const);

const target = fc.record({ name: text, arn: text.map(storedSecretArn) });
const readIds = fc.array(text, { maxLength: 3 });
const born = fc.array(time, { minLength: 1, maxLength: 3 });
const read = fc.record({ versionIds: readIds, createdAt: born }, { requiredKeys: ["versionIds"] });
const limits = fc.record({ versions: uint32, labels: uint32, tags: uint32 });
const tag = fc.record({ key: text, value: text });
const tags = maybe(fc.array(tag, { maxLength: 3 }));

export const anyValue: fc.Arbitrary<SealedValue> = fc.record({
  kind: fc.constantFrom("string" as const, "binary" as const),
  sealedValue: bytes,
  sealedDataKey: bytes,
});

const version: fc.Arbitrary<NewVersion> = fc.record({
  versionId: text,
  keyRef: text,
  fingerprint: bytes,
  value: anyValue,
});

const sealSource: fc.Arbitrary<SealSource> = fc.oneof(
  fc.record({ kind: fc.constant("passphrase" as const), salt: bytes, costLog2: uint32 }),
  fc.record({
    kind: fc.constant("shares" as const),
    setId: text,
    threshold: uint32,
    checks: fc.array(fc.record({ x: uint32, digest: bytes }), { maxLength: 3 }),
  }),
  fc.record({ kind: fc.constant("command" as const), wrappedKey: bytes }),
);

const rootSeal = fc.record(
  { sealId: text, unsealCommitment: bytes, sealedRootKey: bytes, source: sealSource },
  { requiredKeys: ["sealId", "unsealCommitment", "sealedRootKey"] },
);

const belowSeal = fc.record({
  sealedFingerprintKey: bytes,
  sealedPageTokenKey: bytes,
  defaultKey: fc.record({
    keyId: text,
    createdAt: time,
    versions: fc.array(fc.record({ version: uint32, createdAt: time, sealedMaterial: bytes }), {
      maxLength: 3,
    }),
  }),
});

export const anyKeyring: fc.Arbitrary<KeyringRecord> = fc
  .tuple(rootSeal, belowSeal)
  .map(([seal, rest]) => ({ ...seal, ...rest }));

const word = <Word extends string>(words: readonly Word[]): fc.Arbitrary<Word> =>
  fc.constantFrom(...words);

const rotation: fc.Arbitrary<SecretRotation> = fc.record({
  revision: counter,
  isEnabled: fc.boolean(),
  functionArn: text,
  rules: maybe(
    fc.record({
      automaticallyAfterDays: maybe(uint32),
      duration: maybe(text),
      scheduleExpression: maybe(text),
    }),
  ),
  partner: maybe(fc.record({ roleArn: maybe(text), metadata: fc.array(tag, { maxLength: 2 }) })),
  principal: bytes,
  rotatedAt: maybe(time),
  dueBy: maybe(time),
  window: maybe(fc.record({ opensAt: time, closesAt: time })),
  run: maybe(
    fc.record({
      versionId: text,
      purpose: word(runPurposes),
      state: word(runStates),
      startedAt: time,
      at: time,
      until: time,
      attempt: uint32,
      step: word(rotationSteps),
      refusedValues: uint32,
      toldAt: maybe(time),
      rotationToken: maybe(text),
      problem: maybe(text),
    }),
  ),
});

const details = { description: maybe(text), type: maybe(text), kmsKeyId: maybe(text) };

const dataKeys = fc.array(
  fc.record({ versionId: text, keyRef: text, sealedDataKey: bytes, replaces: bytes }),
  { minLength: 1, maxLength: 3 },
);

const command: fc.Arbitrary<Command> = fc.oneof(
  fc.record({ kind: fc.constant("initialize_keys" as const), keyring: anyKeyring }),
  fc.record({
    kind: fc.constant("replace_seal" as const),
    replaces: text,
    seal: rootSeal,
  }),
  fc
    .record({
      named: target,
      token: text,
      ...details,
      tags,
      version: maybe(version),
      limits,
      regionSecretLimit: maybe(counter),
    })
    .map(({ named, ...rest }) => ({ kind: "create_secret" as const, ...named, ...rest })),
  fc
    .record({ named: target, version, stages: maybe(fc.array(text, { maxLength: 3 })), limits })
    .map(({ named, ...rest }) => ({ kind: "put_secret_value" as const, ...named, ...rest })),
  fc
    .record({ named: target, ...details, version: maybe(version), limits, moved: maybe(dataKeys) })
    .map(({ named, moved, ...rest }) => ({
      kind: "update_secret" as const,
      ...named,
      ...rest,
      ...(moved !== undefined && { dataKeys: moved }),
    })),
  fc
    .record({ named: target, label: text, removeFrom: maybe(text), moveTo: maybe(text), limits })
    .map(({ named, ...rest }) => ({ kind: "update_version_stage" as const, ...named, ...rest })),
  fc
    .record({ named: target, recoveryWindowDays: uint32 })
    .map(({ named, ...rest }) => ({ kind: "delete_secret" as const, ...named, ...rest })),
  target.map((named) => ({ kind: "restore_secret" as const, ...named })),
  fc
    .record({ named: target, tags: fc.array(tag, { maxLength: 3 }), limits })
    .map(({ named, ...rest }) => ({ kind: "tag_resource" as const, ...named, ...rest })),
  fc
    .record({ named: target, tagKeys: fc.array(text, { maxLength: 3 }) })
    .map(({ named, ...rest }) => ({ kind: "untag_resource" as const, ...named, ...rest })),
  fc.record({
    kind: fc.constant("create_join_token" as const),
    digest: bytes,
    nodeId: id,
    lifetimeMs: counter,
    intendedRole: role,
  }),
  fc.record({
    kind: fc.constant("change_membership" as const),
    change: fc.record({ addLearners: someIds, promote: someIds, remove: someIds }),
    newcomers: fc.array(fc.record({ nodeId: id, addresses, tokenDigest: bytes }), { maxLength: 3 }),
  }),
  fc.record({ nodeId: id, addresses, level: maybe(uint32) }).map(({ level, ...rest }) => ({
    kind: "announce_member" as const,
    ...rest,
    ...(level !== undefined && { featureLevel: level }),
  })),
  fc
    .record({ named: target, policy: text, principals: maybe(names) })
    .map(({ named, policy, principals }) => ({
      kind: "put_resource_policy" as const,
      ...named,
      policy,
      ...(principals !== undefined && { principals }),
    })),
  target.map((named) => ({ kind: "delete_resource_policy" as const, ...named })),
  fc.record({
    kind: fc.constant("note_accesses" as const),
    day: counter,
    reads: fc.array(
      fc.tuple(target, read).map(([named, versions]) => ({ ...named, ...versions })),
      { maxLength: 3 },
    ),
  }),
  fc.record({
    kind: fc.constant("purge_secrets" as const),
    targets: fc.array(target, { maxLength: 3 }),
  }),
  fc
    .record({
      named: target,
      expectedRevision: counter,
      rotation,
      version: maybe(version),
      history: maybe(bytes),
    })
    .map(({ named, ...rest }) => ({ kind: "change_rotation" as const, ...named, ...rest })),
  fc.record({
    kind: fc.constant("rewrap_data_keys" as const),
    secrets: fc.array(
      fc.tuple(target, dataKeys).map(([named, moved]) => ({ ...named, dataKeys: moved })),
      { maxLength: 3 },
    ),
  }),
  fc.record({
    kind: fc.constant("change_records" as const),
    expected: fc.array(fc.record({ table: text, id: text, revision: counter }), { maxLength: 3 }),
    writes: fc.array(fc.record({ table: text, id: text, content: maybe(bytes) }), { maxLength: 3 }),
  }),
);

export const anyMember: fc.Arbitrary<MemberRecord> = fc
  .record({
    nodeId: id,
    addresses,
    joinedAt: time,
    intendedRole: role,
    joinedWith: maybe(bytes),
    level: maybe(uint32),
  })
  .map(({ level, ...rest }) => ({
    ...rest,
    ...(level !== undefined && { featureLevel: level }),
  }));

export const anyRemovedNode: fc.Arbitrary<RemovedNode> = fc.record({ nodeId: id, removedAt: time });

export const anyJoinTokens: fc.Arbitrary<readonly JoinTokenRecord[]> = fc.array(
  fc.record({ digest: bytes, nodeId: id, expiresAt: time, intendedRole: role }),
  { maxLength: 4 },
);

export const anyAddressBook: fc.Arbitrary<AddressBook> = fc
  .array(fc.tuple(id, addresses), { maxLength: 4 })
  .map((list) => new Map(list));

function readOn(day: number | undefined): { readonly accessedDay?: number } {
  return day === undefined ? {} : { accessedDay: day };
}

export const anyEvents: fc.Arbitrary<readonly SecretEvent[]> = fc.array(
  fc
    .record({
      kind: fc.constantFrom<SecretEventKind[]>(
        "created",
        "value_changed",
        "described",
        "deletion_planned",
        "restored",
        "removed",
        "rotation_started",
        "rotation_succeeded",
        "rotation_failed",
        "rotation_abandoned",
        "test_rotation_started",
        "test_rotation_succeeded",
        "test_rotation_failed",
      ),
      name: text,
      arn: text.map(storedSecretArn),
      at: time,
      labels: fc.array(fc.tuple(text, text), { maxLength: 3 }).map((list) => new Map(list)),
      tags: fc.array(tag, { maxLength: 3 }),
      formerTags: fc.option(fc.array(tag, { maxLength: 3 }), { nil: undefined }),
    })
    .map(({ formerTags, ...event }) => ({ ...event, ...(formerTags && { formerTags }) })),
  { maxLength: 3 },
);

export const anyProgress: fc.Arbitrary<DerivedProgress> = fc.record({
  format: uint32,
  make: uint32,
  appliedIndex: anyIndex,
  builtThrough: counter,
  isComplete: fc.boolean(),
  eventsFrom: anyIndex,
});

export const anyEnvelope: fc.Arbitrary<Envelope> = fc.record({ at: time, command });

export const anyEntry: fc.Arbitrary<Entry> = fc.record({
  index: anyIndex,
  term: anyTerm,
  kind: fc.constantFrom(
    "empty" as const,
    "command" as const,
    "membership" as const,
    "leave_joint" as const,
  ),
  payload: bytes,
});

const mark = fc.record({ epoch: counter, home: id, grantedBy: id, generation: counter });

const anyPlacement: fc.Arbitrary<Placement> = fc
  .record({
    mark,
    family: text,
    lineage: fc.array(mark, { maxLength: 2 }),
    copies: fc.array(
      fc
        .record({
          region: id,
          task: fc.constantFrom("copy", "lead", "remove", "release"),
          kmsKeyId: maybe(text),
          answered: maybe(mark),
          failure: maybe(text),
          behindSince: maybe(time),
          overwrites: fc.boolean(),
        })
        .map(({ overwrites, region, task, kmsKeyId, ...rest }) => ({
          region,
          task,
          kmsKeyId,
          ...(overwrites && { overwrites: true as const }),
          ...rest,
        })),
      { maxLength: 3 },
    ),
    supersededBy: maybe(mark),
  })
  .map(({ mark: at, supersededBy, ...rest }) => ({
    ...at,
    ...rest,
    ...(supersededBy !== undefined && { supersededBy }),
  }));

export const anySecret: fc.Arbitrary<SecretRecord> = fc
  .record({
    named: target,
    order: counter,
    createdAt: time,
    changedAt: time,
    ...details,
    tags,
    deletion: maybe(fc.record({ requestedAt: time, scheduledFor: time })),
    versions: fc
      .array(
        fc.tuple(
          text,
          fc
            .record({ createdAt: time, keyRef: text, fingerprint: bytes, day: maybe(counter) })
            .map(({ day, ...rest }) => ({ ...rest, ...readOn(day) })),
        ),
        { maxLength: 3 },
      )
      .map((list) => new Map(list)),
    labels: fc.array(fc.tuple(text, text), { maxLength: 3 }).map((list) => new Map(list)),
    creationToken: maybe(text),
    day: maybe(counter),
    hasPolicy: fc.boolean(),
    policyPrincipals: maybe(names),
    rotated: maybe(rotation),
    placement: maybe(anyPlacement),
  })
  .map(
    ({ named, creationToken, day, hasPolicy, policyPrincipals, rotated, placement, ...rest }) => ({
      ...named,
      ...rest,
      ...(creationToken !== undefined && { creationToken }),
      ...readOn(day),
      ...(hasPolicy && { hasResourcePolicy: true as const }),
      ...(policyPrincipals !== undefined && { policyPrincipals }),
      ...(rotated !== undefined && { rotation: rotated }),
      ...(placement !== undefined && { placement }),
    }),
  );

export const anyCounters: fc.Arbitrary<Counters> = fc.record({
  lastAt: time,
  nextOrder: counter,
  secretCount: counter,
});

export const anyHead: fc.Arbitrary<Head> = fc.record({
  batch: counter,
  hardState: fc.record({ term: anyTerm, votedFor: maybe(id) }),
  start: fc.record({ index: anyIndex, term: anyTerm, chain: bytes }),
  lastIndex: anyIndex,
  lastChain: bytes,
  commitIndex: anyIndex,
});

const ids = fc.uniqueArray(id, { maxLength: 3 }).map((list) => new Set(list));

export const anyApplied: fc.Arbitrary<Applied> = fc.record({
  position: fc.record({ index: anyIndex, term: anyTerm }),
  digest: fc.bigInt({ min: 0n, max: 2n ** 256n - 1n }),
  rowCount: counter,
  configuration: fc.record({ voters: ids, outgoingVoters: ids, learners: ids }),
});
