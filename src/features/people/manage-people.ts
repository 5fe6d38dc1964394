// ListPeople and ReassignAddress.
import { prefixText, secretOf } from "../../core/access/grant-scope.ts";
import { foldedAddress, personId } from "../../core/access/principal.ts";
import { shellWord } from "../../base/env-file.ts";
import { optionalTime } from "../../base/ids.ts";
import type { ResponseOf } from "../../contract/operations.ts";
import type { Grant, IdentityProvider, Person } from "../../generated/record-types.ts";
import type { RecordReader } from "../../core/storage/codecs/record-table.ts";
import { changeAccess } from "../../core/services/access/change-access.ts";
import { invalid } from "../../core/services/access/provider-check.ts";
import { setPersonState } from "../../core/services/access/revocations.ts";
import { nobodyNamed } from "../../core/services/access/unmatched-names.ts";
import { allOf, readPage } from "../../core/services/all-records.ts";
import { holderNamed, holderNamesOf } from "../../core/services/authorization/grant-holders.ts";
import type { KnownPrincipals } from "../../core/services/authorization/known-principals.ts";
import {
  addressEntry,
  addressOf,
  issuerOf,
  ownerOf,
  personForm,
  personHolder,
  personNamed,
  personRecord,
  shownPerson,
  type NamedPerson,
} from "../../core/services/authorization/persons.ts";
import type { PlannedRecords } from "../../core/services/change-records.ts";
import { notFound } from "../../core/services/entity-names.ts";
import { folderResource, isInForce } from "../grants/folders.ts";
import { maySeeGrant } from "../grants/given-grants.ts";
import { grantView } from "../grants/manage-grants.ts";
import type { Handler, OperationCall } from "../../core/services/operation-call.ts";
import { callersOfPerson } from "../../core/services/prediction/callers.ts";
import { mergePerson } from "./merge-persons.ts";
import { recordTables } from "../../core/storage/codecs/record-tables.ts";
import { commandLine } from "../../contract/commands/remedy.ts";

type PersonView = NonNullable<ResponseOf<"ListPeople">["people"]>[number];

export const listPeople: Handler<"ListPeople"> = async (call, { who, nextToken }) => {
  const { group, access } = call.deps;
  const viewOf = personViews(call);
  if (who !== undefined) {
    const named = needPerson(access.known.records, who);
    if (named.persons.length === 0) return { unmatched: await nobodyNamed(call, named) };
    return { people: named.persons.map((each) => viewOf(named.provider, each)) };
  }
  const all = await allOf(group.view, recordTables.identityProvider);
  const providers = new Map(all.map(([each]) => [issuerOf(each), each]));
  const page = await readPage(call, "ListPeople", recordTables.person, {
    nextToken,
    matches: ({ issuer }) => providers.has(issuer),
  });
  const people = page.records.flatMap((each) => {
    const provider = providers.get(each.issuer);
    return provider ? viewOf(provider, each) : [];
  });
  return { people, nextToken: page.nextToken };
};

/** Throws `validation_failed` and `entity_not_found`. */
function needPerson(records: RecordReader, who: string): NamedPerson {
  const provider = personForm.exec(who)?.[1];
  if (provider === undefined) throw invalid("who", "be PROVIDER:person/NAME");
  const named = personNamed(records, who);
  if (named === undefined) throw notFound("provider", provider);
  return named;
}

function personViews(call: OperationCall): (provider: IdentityProvider, of: Person) => PersonView {
  const { deps } = call;
  const { known } = deps.access;
  const { records } = known;
  const visible = new Map<string, boolean>();
  const isShown = (grant: Grant): boolean => {
    const isVisible = visible.get(grant.prefix) ?? maySeeGrant(call, grant, "");
    visible.set(grant.prefix, isVisible);
    return isVisible && isInForce(grant, deps.clock.now());
  };
  return (provider, person) => {
    const { issuer, subject } = person;
    const { address, addressState } = addressView(known, person);
    const isOffboarded = known.isPersonDisabled({ issuer, subject, name: address });
    const callers = isOffboarded ? [] : callersOfPerson(deps, provider, person);
    const holders = new Set(callers.flatMap((each) => holderNamesOf(records, each)));
    return {
      who: shownPerson(records, provider, person),
      subject,
      address,
      addressState,
      ...signInView(provider, person),
      isOffboarded,
      grants: [...holders].flatMap((holder) =>
        known
          .grantsOf(holder)
          .filter(({ grant }) => isShown(grant))
          .map(({ grant }) => grantView(records, holder, grant)),
      ),
    };
  };
}

function addressView(known: KnownPrincipals, person: Person): PersonView {
  const { issuer, subject, addresses } = person;
  const verified = addressOf(known.records, person);
  if (verified !== undefined) return { address: verified, addressState: "verified" };
  const address = addresses[0]?.address;
  if (address === undefined) return {};
  const owner = known.ownerOfName(issuer, address) ?? subject;
  return { address, addressState: owner === subject ? "unverified" : "taken" };
}

function signInView(provider: IdentityProvider, { signOn, tokenUse }: Person): PersonView {
  const [latest] = [signOn, tokenUse]
    .flatMap((each) => each ?? [])
    .sort((one, other) => other.at - one.at);
  return {
    name: signOn?.name,
    groups: signOn?.groups.map((each) => `${provider.name}:group/${each}`),
    lastSignInDate: optionalTime(latest?.at),
    principal: latest?.isRejected ? undefined : latest?.principal,
  };
}

export const reassignAddress: Handler<"ReassignAddress"> = async (call, request) => ({
  warnings: await changeAccess(call, (records, { now }) => {
    const [named, subject] = [needPerson(records, request.who), foldedAddress(request.subject)];
    const { provider, issuer, name } = named;
    const former = ownerOf(records, issuer, name);
    const isKnown = personRecord(records, { issuer, subject }) !== undefined;
    assignAddress(records, named, subject, now);
    const losing = former?.subject === subject ? undefined : former;
    // The former owner stays offboarded under their subject.
    if (losing && call.deps.access.known.isPersonDisabled(losing)) {
      setPersonState(records, personId({ issuer, subject: foldedAddress(name) }), "enabled", now);
    }
    const to = personHolder(provider, subject);
    const from = losing && personHolder(provider, losing.subject);
    return [
      ...(isKnown ? [] : [`Nobody has signed in as ${to}.`]),
      ...grantsOf(call, records, personHolder(provider, name)).map(
        (grant) =>
          `The grant ${terms(grant)} was made to the address, and applies to ${to} from their next sign-in.`,
      ),
      ...(from === undefined ? [] : grantsOf(call, records, from)).map(
        (grant) =>
          `The grant ${terms(grant)} stays with ${from}. To repeat it: ${grantCommand(call, to, grant)}`,
      ),
    ];
  }),
});

/** The latest assignment wins, whatever the clock of an earlier one said. */
function assignAddress(
  records: PlannedRecords,
  { issuer, name }: NamedPerson,
  subject: string,
  now: number,
): void {
  const owner = ownerOf(records, issuer, name);
  if (!name.includes("@") && owner?.subject === name) {
    throw invalid("who", "name a person by an address, and not by their subject");
  }
  const [former, own] = [owner, personRecord(records, { issuer, subject })].map(
    (each) => each && addressEntry(each, name),
  );
  const entry = own ?? { address: foldedAddress(name), usedAt: 0, isVerified: false };
  const assignedAt = Math.max(now, (former?.assignedAt ?? 0) + 1);
  mergePerson(records, { issuer, subject, addresses: [{ ...entry, assignedAt }] });
}

function terms({ level, prefix }: Grant): string {
  return `${level} ${shellWord(prefixText(prefix))}`;
}

/** The name of a secret may have become that of a folder, and its ARN has not. */
function grantCommand(
  call: OperationCall,
  to: string,
  { level, prefix, expiresAt }: Grant,
): string {
  const target = secretOf(prefix) ? folderResource(call, prefix).arn : prefixText(prefix);
  const seconds = expiresAt && Math.ceil((expiresAt - call.deps.clock.now()) / 1_000);
  return commandLine("access grant", to, level, target, {
    for: seconds ? `${seconds}s` : undefined,
  });
}

/** Those that are stored under exactly this name, as far as the caller may see them. */
function grantsOf(call: OperationCall, records: RecordReader, name: string): readonly Grant[] {
  const { id = "" } = holderNamed(records, name) ?? {};
  return (records.get(recordTables.grants, id)?.grants ?? []).filter(
    (each) =>
      !each.isRequested && isInForce(each, call.deps.clock.now()) && maySeeGrant(call, each, ""),
  );
}
