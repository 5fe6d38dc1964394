// The user, role or federated person that a question is about.
import {
  federatedPersonOf,
  foldedAddress,
  recordIdOf,
  signOnName,
  type Principal,
} from "../../access/principal.ts";
import type { ActivityFilter } from "../../audit/activity.ts";
import { recordTables } from "../../storage/codecs/record-table.ts";
import { entityOfWho, personForm } from "../access/incident-requirements.ts";
import { allOf } from "../all-records.ts";
import { issuerOf } from "../authorization/outside-identity.ts";
import { entityId, notFound, type EntityName } from "../entity-names.ts";
import type { CallerInState } from "../requirements.ts";

type Deps = Pick<CallerInState, "deps">;

export interface Who extends Pick<ActivityFilter, "principal" | "person"> {
  /** As a grant names its holder. */
  readonly holder: string;
  readonly entity: EntityName;
}

/** A user or role may have been deleted. Throws `entity_not_found` for an unknown provider. */
export function parseWho(call: Deps, text: string): Who {
  const entity = entityOfWho(call, text);
  const subject = personForm.exec(text)?.[2];
  if (subject === undefined) {
    return { entity, holder: entityId(entity), principal: entityId(entity) };
  }
  const provider = call.deps.access.known.identityProvider(entity.name);
  if (provider === undefined) throw notFound("provider", entity.name);
  const person = { issuer: issuerOf(provider), subject, name: signOnName(subject) };
  return { entity, person, holder: `${entity.name}:person/${foldedAddress(subject)}` };
}

/** Whether `who` is the principal, or began its chain of sessions. */
export function isBehind({ principal: id, person }: Who, principal: Principal): boolean {
  if (person === undefined) {
    const starters = principal.session?.begunBy ?? [];
    return recordIdOf(principal.arn) === id || starters.some((each) => each.id === id);
  }
  const { issuer, subject = "", name = "" } = federatedPersonOf(principal) ?? {};
  const isSame = (one: string, other: string) => foldedAddress(one) === foldedAddress(other);
  return issuer === person.issuer && (isSame(subject, person.subject) || isSame(name, person.name));
}

/** This region, and then those that are linked with it. */
export async function allRegions({ deps }: Deps): Promise<readonly string[]> {
  const linked = await allOf(deps.group.view, recordTables.region);
  return [deps.identity.region, ...linked.map(([{ region }]) => region)];
}
