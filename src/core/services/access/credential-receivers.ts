// Records who has seen a credential of a service token. A person is recorded by issuer and subject,
// because their address may pass to another account while the credential still works.
import { displayName, federatedPersonOf, personId } from "../../access/principal.ts";
import type { CredentialReceiver } from "../../../generated/record-types.ts";
import type { RecordReader } from "../../storage/codecs/record-table.ts";
import { recordTables } from "../../storage/codecs/record-tables.ts";
import { allOf } from "../all-records.ts";
import type { ServiceDeps } from "../deps.ts";
import { isAnother, issuerOf, ownerOf, personRecord } from "../authorization/persons.ts";
import type { OperationCall } from "../operation-call.ts";
import { ownGrantOf } from "./held-grants.ts";

/**
 * Someone without a record can be offboarded only by their address, so that is recorded instead.
 */
export function toReceiver(call: OperationCall, folder: string): CredentialReceiver {
  const { principal } = call.caller;
  const person = federatedPersonOf(principal);
  const isRecorded = person !== undefined && personRecord(call.deps.access.known.records, person);
  return {
    name: isRecorded ? personId(person) : displayName(principal),
    grantId: ownGrantOf(call, folder)?.id,
  };
}

const personName = /^([^#]+)#(.+)$/s;

/** Whether the receiver can no longer sign in, as after an offboarding. */
export async function hasLeft(
  { access: { known }, group }: ServiceDeps,
  { name }: CredentialReceiver,
): Promise<boolean> {
  const [, issuer, subject] = personName.exec(name) ?? [];
  if (issuer !== undefined && subject !== undefined) {
    return known.isPersonDisabled({ issuer, subject });
  }
  if (name.startsWith("user/")) return known.principal(name)?.record.disabled !== false;
  const providers = await allOf(group.view, recordTables.identityProvider);
  return providers.some(([each]) =>
    known.isPersonDisabled({ issuer: issuerOf(each), subject: name }),
  );
}

/** Returns a person's latest address, unless that now names someone else. */
export function nameReceiver(records: RecordReader, { name }: CredentialReceiver): string {
  const [, issuer, subject] = personName.exec(name) ?? [];
  if (issuer === undefined || subject === undefined) return name;
  const address = personRecord(records, { issuer, subject })?.addresses[0]?.address;
  if (address === undefined) return subject.includes("@") ? subject : name;
  return isAnother(ownerOf(records, issuer, address)?.subject, subject) ? name : address;
}
