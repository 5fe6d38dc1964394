// Who can hold a grant or be named in an approval rule, and which rule applies to a folder.
import { rankOf } from "../../access/grant-policy.ts";
import { prefixText } from "../../access/grant-scope.ts";
import {
  federatedPersonOf,
  recordIdOf,
  type FederatedPerson,
  type Principal,
} from "../../access/principal.ts";
import { digestOf } from "../../crypto/digest.ts";
import type { ApprovalRule, GrantHolder } from "../../../generated/record-types.ts";
import type { RecordReader } from "../../storage/codecs/record-table.ts";
import {
  isAnother,
  ownerOf,
  personHolder,
  personNamed,
  personRecord,
  provenAddresses,
  shownPerson,
} from "./persons.ts";
import { recordTables } from "../../storage/codecs/record-tables.ts";
import { folderOfReaders } from "../../../base/share-holders.ts";
import { storedHolderOf } from "./shares.ts";

/** In a rule's list of requesters: every person. */
export const everyPerson: GrantHolder = { name: "*", id: "*" };

const signOnForm = /^([^:/]+):(?:group|person)\/./s;

/** The provider in a name such as `company:group/developers`. */
export function providerOfHolder(name: string): string | undefined {
  return signOnForm.exec(name)?.[1];
}

/** `mark` tells the holder from its earlier and later namesakes. */
export function holderId(name: string, mark: string | number): string {
  return digestOf(`${name} ${mark}`).slice(0, 32);
}

/** Undefined if its principal, group or provider does not exist. */
export function holderNamed(records: RecordReader, name: string): GrantHolder | undefined {
  const folder = folderOfReaders(name);
  if (folder !== undefined) return storedHolderOf(folder);
  const mark = markOf(records, name);
  return mark === undefined ? undefined : { name, id: holderId(name, mark) };
}

function markOf(records: RecordReader, name: string): string | number | undefined {
  const provider = providerOfHolder(name);
  if (provider !== undefined) {
    return records.get(recordTables.identityProvider, provider)?.createdAt;
  }
  return name.startsWith("group/")
    ? records.get(recordTables.group, name.slice("group/".length))?.createdAt
    : records.get(recordTables.principal, name)?.uniqueId;
}

/**
 * The holder that gets what is granted to a name. A person who has signed in holds it by subject,
 * so it stays theirs when their address changes. Undefined as for `holderNamed`.
 */
export function granteeNamed(records: RecordReader, name: string): GrantHolder | undefined {
  const { provider, grantee } = personNamed(records, name) ?? {};
  if (provider === undefined || grantee === undefined) return holderNamed(records, name);
  const holder = holderNamed(records, personHolder(provider, grantee.subject));
  return holder && holder.name.toLowerCase() !== name.toLowerCase()
    ? { ...holder, isByAddress: true }
    : holder;
}

/** Every holder from which a revocation under this name takes. */
export function holdersNamed(records: RecordReader, name: string): readonly GrantHolder[] {
  const person = personNamed(records, name);
  const names = person
    ? [...person.names].map((each) => personHolder(person.provider, each))
    : [name];
  return names.flatMap((each) => holderNamed(records, each) ?? []);
}

/** A person by their address, if they have signed in with one. Any other name is unchanged. */
export function byAddress(records: RecordReader, name: string): string {
  const { provider, grantee } = personNamed(records, name) ?? {};
  return provider && grantee ? shownPerson(records, provider, grantee) : name;
}

/** The holder in the form in which it was named. */
export function holderText(
  records: RecordReader,
  { name, isByAddress }: Omit<GrantHolder, "id">,
): string {
  return isByAddress === true ? byAddress(records, name) : name;
}

/** The holders that a person is by single sign-on. An address may have passed to another since. */
export function signOnHolders(
  records: RecordReader,
  person: FederatedPerson | undefined,
): readonly string[] {
  if (person?.signOn === undefined) return [];
  const { issuer, subject, signOn } = person;
  const isOwn = (name: string): boolean =>
    !isAnother(ownerOf(records, issuer, name.slice("person/".length))?.subject, subject);
  const proven = provenAddresses(records, person).map((each) => `person/${each}`);
  // A later sign-in changes the groups of the earlier sessions too.
  const recorded = signOn.hasRecordedGroups && personRecord(records, person)?.signOn?.groups;
  const own = signOn.names.filter((each) => (each.startsWith("group/") ? !recorded : isOwn(each)));
  const names = new Set([...own, ...proven, ...(recorded ?? []).map((each) => `group/${each}`)]);
  return [...names].map((name) => `${signOn.provider}:${name}`);
}

/** The names of a caller as a holder: its user or role, their groups, and its single sign-on. */
export function holderNamesOf(records: RecordReader, principal: Principal): readonly string[] {
  if (principal.memberOf !== undefined) return [`group/${principal.memberOf}`];
  const own = principal.session?.role.id ?? recordIdOf(principal.arn);
  const groups = records.get(recordTables.principal, own)?.groups ?? [];
  const signedOn = signOnHolders(records, federatedPersonOf(principal));
  return [own, ...groups.map((name) => `group/${name}`), ...signedOn];
}

export function holderIdsOf(records: RecordReader, principal: Principal): ReadonlySet<string> {
  const names = holderNamesOf(records, principal);
  return new Set([
    everyPerson.id,
    ...names.flatMap((name) => holderNamed(records, name)?.id ?? []),
  ]);
}

/** Who gets the grant of the caller's access request. Undefined for a caller in an assumed role. */
export function requesterName(principal: Principal): string | undefined {
  if (principal.session === undefined) {
    const id = recordIdOf(principal.arn);
    return id.startsWith("user/") ? id : undefined;
  }
  const { signOn, subject = "" } = principal.session.person ?? {};
  return signOn && personHolder({ name: signOn.provider }, subject);
}

export function isAmong(holders: readonly GrantHolder[], ids: ReadonlySet<string>): boolean {
  return holders.some(({ id }) => ids.has(id));
}

/** A record's ID cannot be empty. */
export function rulesId(prefix: string): string {
  return `/${prefix}`;
}

/**
 * The rules that cover a level, lowest first, of the nearest folder at or above `path` that has any
 * rule. A stricter folder thus never falls back to the rules of the one that contains it.
 */
export function rulesFor(
  records: RecordReader,
  path: string,
  level: string,
): { readonly prefix: string; readonly rules: readonly ApprovalRule[] } {
  const ends = Array.from(path.matchAll(/\//g), ({ index }) => index + 1);
  for (const prefix of [0, ...ends].reverse().map((end) => path.slice(0, end))) {
    const found = records.get(recordTables.approvalRules, rulesId(prefix));
    if (found === undefined) continue;
    return { prefix, rules: found.rules.filter((rule) => rankOf(rule.level) >= rankOf(level)) };
  }
  return { prefix: "", rules: [] };
}

/** The folder whose rule lets the caller request the level on a name. */
export function requestableFolder(
  records: RecordReader,
  principal: Principal,
  { name, level }: Readonly<Record<"name" | "level", string>>,
): string | undefined {
  const { prefix, rules } = rulesFor(records, name, level);
  if (rules.length === 0 || requesterName(principal) === undefined) return undefined;
  const ids = holderIdsOf(records, principal);
  if (!rules.some(({ requesters }) => isAmong(requesters, ids))) return undefined;
  // A rule on `shop/` also lets a person request only `shop/prod/`, if that is what they lack.
  return name.endsWith("/") ? name : prefixText(prefix);
}
