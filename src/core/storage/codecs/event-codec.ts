// Encodes the change events of one log entry as one row.
import { storedSecretArn } from "../../../base/arn.ts";
import { epochMs } from "../../../base/ids.ts";
import type { SecretEvent, SecretEventKind } from "../../secrets/secret-event.ts";
import {
  counterOf,
  decodeAs,
  encodeAs,
  internal,
  MalformedBytesError,
  type Fields,
} from "./internal-codec.ts";
import { labelsFrom, labelsTo, tagListFrom, tagsTo, textOr } from "./message-fields.ts";

export function encodeEvents(events: readonly SecretEvent[]): Uint8Array {
  return encodeAs(internal.SecretEventsRow, {
    events: events.map(
      ({ kind, name, arn, at, labels, tags, formerTags, movedLabels, isOfReplica }) => ({
        kind: kindCodes[kind],
        name,
        arn,
        atMs: at,
        labels: labelsTo(labels),
        tags: [...tags],
        formerTags: tagsTo(formerTags),
        movedLabels: movedLabels === undefined ? null : { labels: [...movedLabels] },
        ofReplica: isOfReplica ?? null,
      }),
    ),
  });
}

/** Throws `MalformedBytesError`. */
export function decodeEvents(bytes: Uint8Array): readonly SecretEvent[] {
  const row = decodeAs(internal.SecretEventsRow, bytes, "a row of events");
  return row.events.map(({ formerTags, ...event }) => ({
    kind: kindFrom(event.kind),
    name: textOr(event.name),
    arn: storedSecretArn(textOr(event.arn)),
    at: epochMs(counterOf(event.atMs, "an event's time")),
    labels: labelsFrom(event.labels),
    tags: tagListFrom(event.tags),
    ...(formerTags && { formerTags: tagListFrom(formerTags.tags) }),
    ...(event.movedLabels && { movedLabels: event.movedLabels.labels ?? [] }),
    ...(event.ofReplica === true && { isOfReplica: true as const }),
  }));
}

type KindCode = NonNullable<Fields<"SecretEventItem">["kind"]>;

const kindCodes: Readonly<Record<SecretEventKind, KindCode>> = {
  created: internal.SecretEventKind.SECRET_EVENT_KIND_CREATED,
  value_changed: internal.SecretEventKind.SECRET_EVENT_KIND_VALUE_CHANGED,
  described: internal.SecretEventKind.SECRET_EVENT_KIND_DESCRIBED,
  deletion_planned: internal.SecretEventKind.SECRET_EVENT_KIND_DELETION_PLANNED,
  restored: internal.SecretEventKind.SECRET_EVENT_KIND_RESTORED,
  removed: internal.SecretEventKind.SECRET_EVENT_KIND_REMOVED,
  rotation_started: internal.SecretEventKind.SECRET_EVENT_KIND_ROTATION_STARTED,
  rotation_succeeded: internal.SecretEventKind.SECRET_EVENT_KIND_ROTATION_SUCCEEDED,
  rotation_failed: internal.SecretEventKind.SECRET_EVENT_KIND_ROTATION_FAILED,
  rotation_abandoned: internal.SecretEventKind.SECRET_EVENT_KIND_ROTATION_ABANDONED,
  test_rotation_started: internal.SecretEventKind.SECRET_EVENT_KIND_TEST_ROTATION_STARTED,
  test_rotation_succeeded: internal.SecretEventKind.SECRET_EVENT_KIND_TEST_ROTATION_SUCCEEDED,
  test_rotation_failed: internal.SecretEventKind.SECRET_EVENT_KIND_TEST_ROTATION_FAILED,
  taken_over: internal.SecretEventKind.SECRET_EVENT_KIND_TAKEN_OVER,
  handed_over: internal.SecretEventKind.SECRET_EVENT_KIND_HANDED_OVER,
  superseded: internal.SecretEventKind.SECRET_EVENT_KIND_SUPERSEDED,
};

const kinds = new Map(Object.entries(kindCodes).map(([kind, code]) => [code, kind]));

function kindFrom(code: Fields<"SecretEventItem">["kind"]): SecretEventKind {
  const kind = code === null || code === undefined ? undefined : kinds.get(code);
  if (kind === undefined) {
    throw new MalformedBytesError("Cannot read an event: its kind is unknown");
  }
  return kind as SecretEventKind;
}
