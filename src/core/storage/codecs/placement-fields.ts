// Encodes and decodes the command that changes the replication state (placement) of secrets.
import { storedSecretArn } from "../../../base/arn.ts";
import type { PlaceSecrets } from "../../machine/place-secrets.ts";
import type { FoundPlacement, PlacedSecret } from "../../secrets/commands/place-secret.ts";
import { historyFrom, historyTo } from "./history-fields.ts";
import { present, type Fields } from "./internal-codec.ts";
import { optionalText, sealedValueFrom, sealedValueTo, textOr } from "./message-fields.ts";
import { placementFrom, placementTo } from "./placement-row.ts";
import { decodeSecret, encodeSecret } from "./row-codec.ts";

type Maybe<Field> = Field | null | undefined;

export function placedTo(secrets: PlaceSecrets["secrets"]): Fields<"PlacedSecret">[] {
  return secrets.map(({ name, found, change, history }) => ({
    name,
    history: history && historyTo(history),
    found: found && { arn: found.arn, placement: placementTo(found.placement) },
    ...(change.kind === "placed" && { placed: placementTo(change.placement) }),
    ...(change.kind === "removed" && { removed: true }),
    ...(change.kind === "document" && {
      document: {
        secret: encodeSecret(change.secret),
        values: change.values.map(({ versionId, value }) => ({
          versionId,
          value: sealedValueTo(value),
        })),
        policy: change.policy,
      },
    }),
  }));
}

export function placedFrom(
  fields: Maybe<readonly Fields<"PlacedSecret">[]>,
): PlaceSecrets["secrets"] {
  return (fields ?? []).map((field): PlacedSecret => ({
    name: textOr(field.name),
    found: foundFrom(field.found),
    change: changeFrom(field),
    ...(field.history && { history: historyFrom(field.history) }),
  }));
}

function foundFrom(field: Maybe<Fields<"FoundPlacement">>): FoundPlacement | undefined {
  if (!field) return undefined;
  return { arn: storedSecretArn(textOr(field.arn)), placement: placementFrom(field.placement) };
}

function changeFrom({ placed, document, removed }: Fields<"PlacedSecret">): PlacedSecret["change"] {
  if (removed === true) return { kind: "removed" };
  if (!document) {
    const placement = placementFrom(present(placed, "the new placement of a secret"));
    return { kind: "placed", placement: present(placement, "a placement") };
  }
  return {
    kind: "document",
    secret: decodeSecret(present(document.secret, "the secret of a document")),
    values: (document.values ?? []).map(({ versionId, value }) => ({
      versionId: textOr(versionId),
      value: sealedValueFrom(value),
    })),
    policy: optionalText(document.policy),
  };
}
