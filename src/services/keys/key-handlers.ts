// Which operations there are on keys, and what answers each.
import type { Handlers } from "../operation-call.ts";
import type { KeyOperationName } from "../../contract/operations.ts";
import { createAlias, deleteAlias, updateAlias } from "./key-aliases.ts";
import { cancelKeyDeletion, disableKey, enableKey, scheduleKeyDeletion } from "./key-life.ts";
import {
  createKey,
  describeKey,
  getKeyPolicy,
  listKeys,
  putKeyPolicy,
  tagKey,
  untagKey,
  updateKeyDescription,
} from "./manage-keys.ts";
import { disableKeyRotation, enableKeyRotation, rotateKeyOnDemand } from "./rotate-key.ts";

export const keyHandlers: Required<Pick<Handlers, KeyOperationName>> = {
  CancelKeyDeletion: cancelKeyDeletion,
  CreateAlias: createAlias,
  CreateKey: createKey,
  DeleteAlias: deleteAlias,
  DescribeKey: describeKey,
  DisableKey: disableKey,
  DisableKeyRotation: disableKeyRotation,
  EnableKey: enableKey,
  EnableKeyRotation: enableKeyRotation,
  GetKeyPolicy: getKeyPolicy,
  ListKeys: listKeys,
  PutKeyPolicy: putKeyPolicy,
  RotateKeyOnDemand: rotateKeyOnDemand,
  ScheduleKeyDeletion: scheduleKeyDeletion,
  TagKey: tagKey,
  UntagKey: untagKey,
  UpdateAlias: updateAlias,
  UpdateKeyDescription: updateKeyDescription,
};
