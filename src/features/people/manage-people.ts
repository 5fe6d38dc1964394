// ListPeople.
import { optionalTime } from "../../base/ids.ts";
import type { ResponseOf } from "../../contract/operations.ts";
import type { Grant, IdentityProvider, Person } from "../../generated/record-types.ts";
import type { RecordReader } from "../../core/storage/codecs/record-table.ts";
import { nobodyNamed } from "../../core/services/access/unmatched-names.ts";
import { allOf, readPage } from "../../core/services/all-records.ts";
import { holderNamesOf } from "../../core/services/authorization/grant-holders.ts";
import type { KnownPrincipals } from "../../core/services/authorization/known-principals.ts";
import {
  addressEntry,
  addressOf,
  issuerOf,
  namesakes,
  ownerOf,
  personForm,
  personNamed,
  shownPerson,
  type NamedPerson,
} from "../../core/services/authorization/persons.ts";
import { notFound } from "../../core/services/entity-names.ts";
import { isInForce, maySeeGrant, grantView } from "../grants/api.ts";
import type { Handler, OperationCall } from "../../core/services/operation-call.ts";
import { callersOfPerson } from "../../core/services/prediction/callers.ts";
import { recordTables } from "../../core/storage/codecs/record-tables.ts";
import { invalid } from "../../contract/errors/invalid.ts";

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
export function needPerson(records: RecordReader, who: string): NamedPerson {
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
      formerSubject: predecessorOf(known, provider, person)?.subject,
      grants: [...holders].flatMap((holder) =>
        known
          .storedGrantsOf(holder)
          .filter(isShown)
          .map((grant) => grantView(call.deps, holder, grant)),
      ),
    };
  };
}

/**
 * The account that was probably the same person's before the provider was changed: it owns their
 * address, it has not signed in since, and nobody else has claimed the address.
 */
export function predecessorOf(
  known: KnownPrincipals,
  provider: IdentityProvider,
  person: Person,
): Person | undefined {
  const { address = "", addressState } = addressView(known, person);
  const owner =
    addressState === "taken" ? ownerOf(known.records, person.issuer, address) : undefined;
  if (owner === undefined || known.isPersonDisabled(owner)) return undefined;
  const [only, other] = namesakes(known.records, person.issuer, address).filter(
    (each) => (signInView(provider, each).lastSignInDate ?? 0) >= provider.changedAt,
  );
  const isDecided = (addressEntry(owner, address)?.assignedAt ?? 0) >= provider.changedAt;
  return only?.subject === person.subject && other === undefined && !isDecided ? owner : undefined;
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
