// Says so when the name of a person, or of a provider's group, matches nobody who has signed in.
import { closestWord } from "../../../base/closest-word.ts";
import { contentsOf } from "../all-records.ts";
import { providerOfHolder } from "../authorization/grant-holders.ts";
import {
  addressOf,
  issuerOf,
  ownerOf,
  personHolder,
  personNamed,
  shownPerson,
  type NamedPerson,
} from "../authorization/persons.ts";
import { isMet, own, type CallerInState } from "../requirements.ts";
import { recordTables } from "../../storage/codecs/record-tables.ts";

export function maySeePeople(call: CallerInState): boolean {
  return isMet(call, [own({ operation: "ListPeople", context: {} })]);
}

/** The names of a provider's people and groups, without the provider. */
async function knownNames({ deps }: CallerInState, providerName: string) {
  const provider = deps.access.known.identityProvider(providerName);
  const names = { people: new Set<string>(), groups: new Set<string>() };
  for await (const [person] of contentsOf(deps.group.view, recordTables.person)) {
    if (provider === undefined || person.issuer !== issuerOf(provider)) continue;
    names.people.add(person.subject);
    for (const { address } of person.addresses) names.people.add(address);
    for (const each of person.signOn?.groups ?? []) names.groups.add(each);
  }
  return names;
}

function nearMatch(call: CallerInState, holder: string, known: Iterable<string>): string {
  const start = holder.slice(0, holder.indexOf("/") + 1);
  const typed = holder.slice(start.length);
  // Colleagues share their domain, so it must not make two short names look alike.
  const [mailbox = "", domain] = typed.split("@");
  const isNear = (name: string): boolean =>
    domain === undefined ||
    closestWord(mailbox, name.split("@", 1)) !== undefined ||
    name.startsWith(`${mailbox}@`);
  const near = maySeePeople(call) && closestWord(typed, [...known].filter(isNear));
  return near ? ` Did you mean ${start}${near}?` : "";
}

/** For a name that finds no person. */
export async function nobodyNamed(
  call: CallerInState,
  { provider, name }: NamedPerson,
): Promise<string> {
  const holder = personHolder(provider, name);
  const { people } = await knownNames(call, provider.name);
  return `Nobody has signed in as ${holder}.${nearMatch(call, holder, people)}`;
}

/** Whether anyone of the provider is recorded. Workloads without an address never are. */
export async function hasPeople(call: CallerInState, { provider }: NamedPerson): Promise<boolean> {
  return (await knownNames(call, provider.name)).people.size > 0;
}

/** Why what is given to these holders may not reach those whom the caller means. */
export async function unmatchedHolders(
  call: CallerInState,
  holders: readonly string[],
): Promise<readonly string[]> {
  const { access } = call.deps;
  const byProvider = new Map<string, ReturnType<typeof knownNames>>();
  const messages: (string | undefined)[] = [];
  for (const holder of new Set(holders)) {
    const provider = providerOfHolder(holder);
    const person = personNamed(access.known.records, holder);
    if (person?.persons.length) messages.push(problemOf(call, person));
    else if (provider !== undefined) {
      const scan = byProvider.get(provider) ?? knownNames(call, provider);
      byProvider.set(provider, scan);
      const { people, groups } = await scan;
      if (person) {
        messages.push(`Nobody has signed in as ${holder}.${nearMatch(call, holder, people)}`);
      } else if (people.size > 0 && !groups.has(holder.slice(holder.indexOf("/") + 1))) {
        messages.push(`Nobody in ${holder} has signed in.${nearMatch(call, holder, groups)}`);
      }
    }
  }
  return messages.flatMap((each) => each ?? []);
}

function problemOf(call: CallerInState, named: NamedPerson): string | undefined {
  const { known } = call.deps.access;
  const { provider, issuer, name, grantee, persons } = named;
  const holder = personHolder(provider, name);
  const shown = (all: typeof persons): string =>
    maySeePeople(call)
      ? all.map((each) => shownPerson(known.records, provider, each)).join(", ")
      : "someone";
  if (grantee === undefined) {
    return `${holder} names nobody yet: ${shown(persons)} signed in with it, and the provider has not verified it. Name the person by their subject instead.`;
  }
  if (known.isPersonDisabled(grantee)) return `${holder} has been offboarded, and cannot sign in.`;
  const isAddress = ownerOf(known.records, issuer, name)?.subject === grantee.subject;
  const current = [grantee.subject, addressOf(known.records, grantee) ?? ""];
  const isFormer = isAddress && current.every((each) => each.toLowerCase() !== name.toLowerCase());
  return isFormer
    ? `${holder} is a former address of ${shown([grantee])}, whom this now applies to.`
    : undefined;
}
