// The user, role or federated person that a question is about.
import { federatedPersonOf, recordIdOf, type Principal } from "../../access/principal.ts";
import type { ActivityFilter } from "../../audit/activity.ts";
import { allOf } from "../all-records.ts";
import {
  addressOf,
  isNamedBy,
  namesakes,
  personHolder,
  personNamed,
  type NamedPerson,
  personForm,
} from "../authorization/persons.ts";
import { entityId, notFound, type EntityName, entityNamed } from "../entity-names.ts";
import type { CallerInState } from "../requirements.ts";
import { recordTables } from "../../storage/codecs/record-tables.ts";
import { invalid } from "../../../contract/errors/invalid.ts";

type Deps = Pick<CallerInState, "deps">;

export interface Who {
  /** As a grant names its holder. */
  readonly holder: string;
  readonly entity: EntityName;
  /** Absent for a user or a role. */
  readonly person?: NamedPerson | undefined;
}

/** A user or role may have been deleted. Throws `entity_not_found` for an unknown provider. */
export function parseWho(call: Deps, text: string): Who {
  const entity = entityOfWho(call, text);
  if (entity.kind !== "provider") return { entity, holder: entityId(entity) };
  const person = personNamed(call.deps.access.known.records, text);
  if (person === undefined) throw notFound("provider", entity.name);
  return { entity, person, holder: personHolder(person.provider, person.name) };
}

/** Selects the audit records of the first person whom the name finds. */
export function activityFilterOf(
  { deps }: Deps,
  { holder, person }: Who,
): Pick<ActivityFilter, "principal" | "person"> {
  if (person === undefined) return { principal: holder };
  const {
    issuer,
    name,
    persons: [first],
  } = person;
  const subject = first?.subject ?? name;
  const { known } = deps.access;
  const address = (first && addressOf(known.records, first)) ?? name;
  // An address also finds a person's earlier accounts, but an offboarded owner was someone else.
  const isInherited = namesakes(known.records, issuer, address).some(
    (each) => each.subject !== subject && known.isPersonDisabled(each),
  );
  return { person: { issuer, subject, name: isInherited ? subject : address } };
}

/** Whether `who` is the principal, or began its chain of sessions. */
export function isBehind({ holder, person }: Omit<Who, "entity">, principal: Principal): boolean {
  if (person !== undefined) return isNamedBy(person, federatedPersonOf(principal));
  const starters = principal.session?.begunBy ?? [];
  return recordIdOf(principal.arn) === holder || starters.some((each) => each.id === holder);
}

/** This region, and then those that are linked with it. */
export async function allRegions({ deps }: Deps): Promise<readonly string[]> {
  const linked = await allOf(deps.group.view, recordTables.region);
  return [deps.identity.region, ...linked.map(([{ region }]) => region)];
}

/** For a person, their provider. Looks nothing up. Throws `validation_failed`. */
export function entityOfWho({ deps }: Pick<CallerInState, "deps">, text: string): EntityName {
  const provider = personForm.exec(text)?.[1];
  const kinds = provider === undefined ? ["user", "role"] : ["provider"];
  const entity = entityNamed(deps.identity.account, provider ? `provider/${provider}` : text);
  if (entity !== undefined && kinds.includes(entity.kind)) return entity;
  throw invalid("who", "be user/NAME, role/NAME or PROVIDER:person/NAME");
}
