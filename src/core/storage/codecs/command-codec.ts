// Encodes a command as a log entry's payload: a version byte, then the Envelope of log.proto. A
// command that this release cannot read stops the node, because skipping it would make this node's
// state diverge.
import { shortLivedBytes } from "../../../base/bytes.ts";
import { epochMs } from "../../../base/ids.ts";
import type { ChangeRecords } from "../../machine/change-records.ts";
import type { Command, CommandKind, Envelope } from "../../machine/command.ts";
import { batchedFrom, batchedTo } from "./batch-fields.ts";
import { counterOf, decodeAs, encodeAs, internal, present, type Fields } from "./internal-codec.ts";
import {
  announcementFrom,
  announcementTo,
  changeFrom,
  changeTo,
  joinTokenFrom,
  joinTokenTo,
} from "./member-fields.ts";
import {
  dataKeysFrom,
  dataKeysTo,
  accessesFrom,
  accessesTo,
  keyringFrom,
  keyringTo,
  limitsFrom,
  namedFrom,
  namedTo,
  newVersionFrom,
  newVersionTo,
  optionalText,
  optionalVersionFrom,
  tagListFrom,
  tagsFrom,
  tagsTo,
  targetFrom,
  targetTo,
  textOr,
  rootSealFrom,
  rootSealTo,
} from "./message-fields.ts";
import { rotationFrom, rotationTo } from "./rotation-fields.ts";

import { placedFrom, placedTo } from "./placement-fields.ts";
import { placementFrom, placementTo } from "./placement-row.ts";
import { purgedTo, purgedFrom } from "./history-fields.ts";

/** Format numbers only increase, and are never reused. */
export const commandFormat = 1;

/** A newer release wrote the entry, in a format or with a command that this one does not know. */
export class UnknownCommandError extends Error {
  override readonly name = "UnknownCommandError";
}

export function encodeEnvelope(envelope: Envelope): Uint8Array {
  const { at, command, author, clockAt } = envelope;
  const body = encodeAs(internal.Envelope, {
    atMs: at,
    author,
    clockMs: clockAt,
    actionEvents: command.actionEvents && [...command.actionEvents],
    ...commandTo(command),
  });
  const payload = shortLivedBytes(1 + body.length);
  payload[0] = commandFormat;
  payload.set(body, 1);
  return payload;
}

/** Throws `UnknownCommandError` for a newer format or kind, `MalformedBytesError` for garbage. */
export function decodeEnvelope(payload: Uint8Array): Envelope {
  if (payload[0] !== commandFormat) {
    throw new UnknownCommandError(
      `Cannot apply a command of format ${payload[0] ?? "none"}: a newer release wrote it. Upgrade this node`,
    );
  }
  const message = decodeAs(internal.Envelope, payload.subarray(1), "a command");
  const { actionEvents } = message;
  const plain = commandFrom(message);
  const command = actionEvents.length === 0 ? plain : { ...plain, actionEvents };
  const at = epochMs(counterOf(message.atMs, "a command's time"));
  const author = optionalText(message.author);
  if (author === undefined) return { at, command };
  const clockAt = epochMs(counterOf(message.clockMs, "a command's clock"));
  return clockAt === 0 ? { at, command, author } : { at, command, author, clockAt };
}

function commandTo(command: Command): Fields<"Envelope"> {
  return (codecs[command.kind].encode as (command: Command) => Fields<"Envelope">)(command);
}

function commandFrom(message: Decoded): Command {
  const field = message.command;
  if (field === undefined) {
    throw new UnknownCommandError(
      "Cannot apply a command of unknown kind: a newer release wrote it. Upgrade this node",
    );
  }
  return decoders[field](message);
}

type CommandOf<Kind extends CommandKind> = Extract<Command, { kind: Kind }>;
type Decoded = ReturnType<typeof internal.Envelope.decode>;
type Field = NonNullable<Decoded["command"]>;

interface CommandCodec<Kind extends CommandKind> {
  readonly encode: (command: CommandOf<Kind>) => Fields<"Envelope">;
}

const codecs: { readonly [Kind in CommandKind]: CommandCodec<Kind> } = {
  initialize_keys: {
    encode: ({ keyring }) => ({ initializeKeys: { keyring: keyringTo(keyring) } }),
  },
  replace_seal: {
    encode: ({ replaces, seal }) => ({ replaceSeal: { replaces, seal: rootSealTo(seal) } }),
  },
  create_secret: {
    encode: (command) => ({
      createSecret: {
        target: targetTo(command),
        token: command.token,
        description: command.description,
        type: command.type,
        kmsKeyId: command.kmsKeyId,
        tags: tagsTo(command.tags),
        version: newVersionTo(command.version),
        limits: command.limits,
        regionSecretLimit: command.regionSecretLimit,
        keepsToken: command.keepsToken,
        owningService: command.owningService,
        placement: placementTo(command.placement),
      },
    }),
  },
  put_secret_value: {
    encode: (command) => ({
      putSecretValue: {
        target: targetTo(command),
        version: newVersionTo(command.version),
        stages: command.stages === undefined ? undefined : { stages: [...command.stages] },
        limits: command.limits,
      },
    }),
  },
  update_secret: {
    encode: (command) => ({
      updateSecret: {
        target: targetTo(command),
        description: command.description,
        type: command.type,
        kmsKeyId: command.kmsKeyId,
        version: newVersionTo(command.version),
        limits: command.limits,
        dataKeys: dataKeysTo(command.dataKeys ?? []),
      },
    }),
  },
  update_version_stage: {
    encode: (command) => ({
      updateVersionStage: {
        target: targetTo(command),
        label: command.label,
        removeFrom: command.removeFrom,
        moveTo: command.moveTo,
        limits: command.limits,
      },
    }),
  },
  delete_secret: {
    encode: (command) => ({
      deleteSecret: {
        target: targetTo(command),
        recoveryWindowDays: command.recoveryWindowDays,
      },
    }),
  },
  restore_secret: {
    encode: (command) => ({ restoreSecret: { target: targetTo(command) } }),
  },
  tag_resource: {
    encode: (command) => ({
      tagResource: {
        target: targetTo(command),
        tags: [...command.tags],
        limits: command.limits,
      },
    }),
  },
  untag_resource: {
    encode: (command) => ({
      untagResource: { target: targetTo(command), tagKeys: [...command.tagKeys] },
    }),
  },
  put_resource_policy: {
    encode: (command) => ({
      putResourcePolicy: {
        target: targetTo(command),
        policy: command.policy,
        principals: namedTo(command.principals),
      },
    }),
  },
  delete_resource_policy: {
    encode: (command) => ({ deleteResourcePolicy: { target: targetTo(command) } }),
  },
  note_accesses: { encode: (command) => ({ noteAccesses: accessesTo(command) }) },
  purge_secrets: {
    encode: (command) => ({ purgeSecrets: { targets: command.targets.map(targetTo) } }),
  },
  rewrap_data_keys: {
    encode: ({ secrets }) => ({
      rewrapDataKeys: {
        secrets: secrets.map((secret) => ({
          target: targetTo(secret),
          dataKeys: dataKeysTo(secret.dataKeys),
        })),
      },
    }),
  },
  create_join_token: { encode: (command) => ({ createJoinToken: joinTokenTo(command) }) },
  change_membership: { encode: (command) => ({ changeMembership: changeTo(command) }) },
  announce_member: { encode: (command) => ({ announceMember: announcementTo(command) }) },
  change_rotation: {
    encode: (command) => ({
      changeRotation: {
        target: targetTo(command),
        expectedRevision: command.expectedRevision,
        rotation: rotationTo(command.rotation),
        version: newVersionTo(command.version),
        history: command.history,
      },
    }),
  },
  change_secrets: {
    encode: ({ secrets, records, receipt: { id, content } }) => ({
      changeSecrets: {
        secrets: secrets.map((each) => batchedTo(each, commandTo)),
        receiptId: id,
        receipt: content,
        records: records && recordsTo(records),
      },
    }),
  },
  change_records: { encode: (command) => ({ changeRecords: recordsTo(command) }) },
  place_secrets: {
    encode: (command) => ({
      placeSecrets: {
        ...recordsTo(command),
        secrets: placedTo(command.secrets),
        purged: command.purged?.map(purgedTo),
      },
    }),
  },
};

const recordsTo = ({ expected, writes }: Pick<ChangeRecords, "expected" | "writes">) => ({
  expected: [...expected],
  writes: [...writes],
});

function recordsFrom(
  field: Pick<Fields<"ChangeRecords">, "expected" | "writes"> | null | undefined,
): Pick<ChangeRecords, "expected" | "writes"> {
  return {
    expected: (field?.expected ?? []).map(({ table, id, revision }) => ({
      table: textOr(table),
      id: textOr(id),
      revision: counterOf(revision, "the revision of a record"),
    })),
    writes: (field?.writes ?? []).map(({ table, id, content }) => ({
      table: textOr(table),
      id: textOr(id),
      content: content ?? undefined,
    })),
  };
}

const decoders: Readonly<Record<Field, (message: Decoded) => Command>> = {
  initializeKeys: ({ initializeKeys }) => ({
    kind: "initialize_keys",
    keyring: keyringFrom(initializeKeys?.keyring),
  }),
  replaceSeal: ({ replaceSeal }) => ({
    kind: "replace_seal",
    replaces: textOr(replaceSeal?.replaces),
    seal: rootSealFrom(replaceSeal?.seal),
  }),
  createSecret: ({ createSecret }) => {
    const field = present(createSecret, "a command");
    const limit = field.regionSecretLimit ?? undefined;
    return {
      kind: "create_secret",
      ...targetFrom(field.target),
      token: textOr(field.token),
      description: optionalText(field.description),
      type: optionalText(field.type),
      kmsKeyId: optionalText(field.kmsKeyId),
      tags: tagsFrom(field.tags),
      version: optionalVersionFrom(field.version),
      limits: limitsFrom(field.limits),
      regionSecretLimit:
        limit === undefined ? undefined : counterOf(limit, "a region's limit of secrets"),
      ...(field.keepsToken === true && { keepsToken: true }),
      ...(typeof field.owningService === "string" && { owningService: field.owningService }),
      ...(field.placement && { placement: placementFrom(field.placement) }),
    };
  },
  putSecretValue: ({ putSecretValue }) => {
    const field = present(putSecretValue, "a command");
    return {
      kind: "put_secret_value",
      ...targetFrom(field.target),
      version: newVersionFrom(present(field.version, "the version of a command")),
      stages: field.stages?.stages ?? (field.stages ? [] : undefined),
      limits: limitsFrom(field.limits),
    };
  },
  updateSecret: ({ updateSecret }) => {
    const field = present(updateSecret, "a command");
    return {
      kind: "update_secret",
      ...targetFrom(field.target),
      description: optionalText(field.description),
      type: optionalText(field.type),
      kmsKeyId: optionalText(field.kmsKeyId),
      version: optionalVersionFrom(field.version),
      limits: limitsFrom(field.limits),
      ...(field.dataKeys?.length ? { dataKeys: dataKeysFrom(field.dataKeys) } : {}),
    };
  },
  updateVersionStage: ({ updateVersionStage }) => {
    const field = present(updateVersionStage, "a command");
    return {
      kind: "update_version_stage",
      ...targetFrom(field.target),
      label: textOr(field.label),
      removeFrom: optionalText(field.removeFrom),
      moveTo: optionalText(field.moveTo),
      limits: limitsFrom(field.limits),
    };
  },
  deleteSecret: ({ deleteSecret }) => ({
    kind: "delete_secret",
    ...targetFrom(deleteSecret?.target),
    recoveryWindowDays: counterOf(deleteSecret?.recoveryWindowDays, "a recovery window"),
  }),
  restoreSecret: ({ restoreSecret }) => ({
    kind: "restore_secret",
    ...targetFrom(restoreSecret?.target),
  }),
  tagResource: ({ tagResource }) => ({
    kind: "tag_resource",
    ...targetFrom(tagResource?.target),
    tags: tagListFrom(tagResource?.tags),
    limits: limitsFrom(tagResource?.limits),
  }),
  untagResource: ({ untagResource }) => ({
    kind: "untag_resource",
    ...targetFrom(untagResource?.target),
    tagKeys: untagResource?.tagKeys ?? [],
  }),
  putResourcePolicy: ({ putResourcePolicy }) => ({
    kind: "put_resource_policy",
    ...targetFrom(putResourcePolicy?.target),
    policy: textOr(putResourcePolicy?.policy),
    ...(putResourcePolicy?.principals && { principals: namedFrom(putResourcePolicy.principals) }),
  }),
  deleteResourcePolicy: ({ deleteResourcePolicy }) => ({
    kind: "delete_resource_policy",
    ...targetFrom(deleteResourcePolicy?.target),
  }),
  noteAccesses: ({ noteAccesses }) => accessesFrom(noteAccesses),
  purgeSecrets: ({ purgeSecrets }) => ({
    kind: "purge_secrets",
    targets: (purgeSecrets?.targets ?? []).map(targetFrom),
  }),
  rewrapDataKeys: ({ rewrapDataKeys }) => ({
    kind: "rewrap_data_keys",
    secrets: (rewrapDataKeys?.secrets ?? []).map(({ target, dataKeys }) => ({
      ...targetFrom(target),
      dataKeys: dataKeysFrom(dataKeys),
    })),
  }),
  createJoinToken: ({ createJoinToken }) => joinTokenFrom(createJoinToken),
  changeMembership: ({ changeMembership }) => changeFrom(changeMembership),
  announceMember: ({ announceMember }) => announcementFrom(announceMember),
  changeRotation: ({ changeRotation }) => {
    const field = present(changeRotation, "a command");
    return {
      kind: "change_rotation",
      ...targetFrom(field.target),
      expectedRevision: counterOf(field.expectedRevision, "the revision of a rotation"),
      rotation: rotationFrom(field.rotation),
      version: optionalVersionFrom(field.version),
      history: field.history ?? undefined,
    };
  },
  changeSecrets: ({ changeSecrets }) => ({
    kind: "change_secrets",
    secrets: (changeSecrets?.secrets ?? []).map((each) => batchedFrom(each, commandFrom)),
    receipt: {
      id: textOr(changeSecrets?.receiptId),
      content: changeSecrets?.receipt ?? new Uint8Array(),
    },
    ...(changeSecrets?.records && { records: recordsFrom(changeSecrets.records) }),
  }),
  changeRecords: ({ changeRecords }) => ({
    kind: "change_records",
    ...recordsFrom(changeRecords),
  }),
  placeSecrets: ({ placeSecrets }) => ({
    kind: "place_secrets",
    ...recordsFrom(placeSecrets),
    secrets: placedFrom(placeSecrets?.secrets),
    ...(placeSecrets?.purged?.length ? { purged: placeSecrets.purged.map(purgedFrom) } : {}),
  }),
};
