// The holder of a grant that a request names, and the name under which others see a caller.
import type { CallerInState } from "../requirements.ts";
import { type EntityName, entityNamed, notFound, entityId } from "../entity-names.ts";
import { providerOfHolder, granteeNamed } from "../authorization/grant-holders.ts";
import type { GrantHolder } from "../../../generated/record-types.ts";
import { foldedAddress } from "../../access/principal.ts";
import type { RecordReader } from "../../storage/codecs/record-table.ts";
import { invalid } from "../../../contract/errors/invalid.ts";

type Deps = Pick<CallerInState, "deps">;

/** Its user, role or group; for single sign-on, its provider. Throws `validation_failed`. */
export function entityOfHolder({ deps }: Deps, text: string): EntityName {
  const provider = providerOfHolder(text);
  if (provider !== undefined) return { kind: "provider", name: provider };
  const entity = entityNamed(deps.identity.account, text);
  if (entity !== undefined && ["user", "role", "group"].includes(entity.kind)) return entity;
  throw invalid(
    "holder",
    "be user/NAME, role/NAME, group/NAME, PROVIDER:group/NAME or PROVIDER:person/NAME",
  );
}

/** Throws `validation_failed` and `entity_not_found`. */
export function needHolder(call: Deps, records: RecordReader, text: string): GrantHolder {
  const entity = entityOfHolder(call, text);
  const holder = granteeNamed(records, holderName(call, text));
  if (holder === undefined) throw notFound(entity.kind, entity.name);
  return holder;
}

export function holderName(call: Deps, text: string): string {
  const entity = entityOfHolder(call, text);
  if (entity.kind !== "provider") return entityId(entity);
  return text.replace(/(?<=^[^:]+:person\/).*/s, foldedAddress);
}
