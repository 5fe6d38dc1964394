// What only an offboarding reports, beside all that a person leaves behind: their other identities,
// and the approval rules that cannot do without them. Each has the command that deals with it.
import type { Holding } from "../../generated/public-contract.ts";
import { prefixText } from "../../core/access/grant-scope.ts";
import { holdersNamed } from "../../core/services/authorization/grant-holders.ts";
import { commandWithout } from "../../core/services/regions/access-changes.ts";
import type { ApprovalRule, IdentityProvider, Person } from "../../generated/record-types.ts";
import { maySeePeople } from "../../core/services/access/unmatched-names.ts";
import { allOf, contentsOf } from "../../core/services/all-records.ts";
import {
  addressOf,
  ownerOf,
  issuerOf,
  personHolder,
  shownPerson,
} from "../../core/services/authorization/persons.ts";
import type { OperationCall } from "../../core/services/operation-call.ts";
import { allowSources } from "../../core/services/prediction/allow-sources.ts";
import { callersOfPerson } from "../../core/services/prediction/callers.ts";
import type { Who } from "../../core/services/prediction/who.ts";
import { recordTables } from "../../core/storage/codecs/record-tables.ts";
import { commandLine } from "../../contract/commands/remedy.ts";
import { mayOnFolder } from "../../core/services/access/folder-resource.ts";

/** The rules under which too few others could approve. A group may have enough members. */
export async function strandedRules(call: OperationCall, who: Who): Promise<Holding[]> {
  const { records } = call.deps.access.known;
  const ids = new Set(holdersNamed(records, who.holder).map(({ id }) => id));
  const isStranded = ({ approvers, required }: ApprovalRule): boolean => {
    const others = approvers.filter(({ id }) => !ids.has(id));
    const hasGroup = others.some(({ name }) => /^(?:[^/]+:)?group\/|^role\//.test(name));
    return others.length < Math.min(required, approvers.length) && !hasGroup;
  };
  const all = await allOf(call.deps.group.view, recordTables.approvalRules);
  return all.flatMap(([{ prefix, rules }]) =>
    rules
      .filter((rule) => isStranded(rule) && mayOnFolder(call, "ListApprovalRules", prefix))
      .map((rule) => ({
        kind: "approval rule without enough approvers",
        name: `${rule.level} ${prefixText(prefix)}`,
        command: commandWithout(records, prefixText(prefix), rule, ids),
      })),
  );
}

function usersOf({ signOn, tokenUse }: Person): readonly string[] {
  const all = [signOn, tokenUse].flatMap((each) => each?.principal ?? []);
  return [...new Set(all)].filter((each) => each.startsWith("user/"));
}

/** A person who signs in as a user has two identities, and offboarding one leaves the other. */
export async function otherIdentities(call: OperationCall, who: Who): Promise<readonly Holding[]> {
  const { group, access } = call.deps;
  const { known } = access;
  const users = who.person?.persons.flatMap(usersOf) ?? [who.holder];
  const signingIn: Person[] = [];
  for await (const [each] of contentsOf(group.view, recordTables.person)) {
    if (usersOf(each).some((user) => users.includes(user))) signingIn.push(each);
  }
  const isOwn = (user: string): boolean =>
    signingIn.filter((each) => usersOf(each).includes(user)).length === 1;
  if (who.person !== undefined) {
    return users.flatMap((name) => {
      const { disabled = true, accessKeys = [], tokens = [] } = known.principal(name)?.record ?? {};
      const givesAccess = isOwn(name) && accessKeys.length + tokens.length > 0;
      const command = commandLine("access offboard", name);
      return disabled ? [] : [{ kind: "user that they sign in as", name, command, givesAccess }];
    });
  }
  const providers = await allOf(group.view, recordTables.identityProvider);
  return signingIn.flatMap((person) => {
    const [provider] = providers.find(([each]) => issuerOf(each) === person.issuer) ?? [];
    if (provider === undefined || known.isPersonDisabled(person)) return [];
    return [
      {
        ...personRow(call, provider, person),
        givesAccess: isOwn(who.holder) && hasRights(call, provider, person),
      },
    ];
  });
}

/** An address that another provider has verified too is most likely the same person's. */
export async function otherAccounts(
  call: OperationCall,
  { person: named }: Who,
): Promise<Holding[]> {
  const { known } = call.deps.access;
  const addresses = named?.persons.flatMap((each) => addressOf(known.records, each) ?? []) ?? [];
  const all = await allOf(call.deps.group.view, recordTables.identityProvider);
  return all
    .filter(([provider]) => issuerOf(provider) !== named?.issuer)
    .flatMap(([provider]) =>
      addresses.flatMap((address) => {
        const [issuer, name] = [issuerOf(provider), personHolder(provider, address)];
        const person = ownerOf(known.records, issuer, address);
        const isKnown = person !== undefined || known.grantsOf(name).length > 0;
        if (!isKnown || known.isPersonDisabled(person ?? { issuer, subject: address })) return [];
        const command = commandLine("access offboard", name);
        return [{ kind: "account with the same address", name, command, givesAccess: true }];
      }),
    );
}

function personRow(call: OperationCall, provider: IdentityProvider, person: Person): Holding {
  const name = maySeePeople(call)
    ? shownPerson(call.deps.access.known.records, provider, person)
    : personHolder(provider, person.subject);
  const command = commandLine("access offboard", name);
  return { kind: "person who signs in as them", name, command };
}

function hasRights({ deps }: OperationCall, provider: IdentityProvider, person: Person): boolean {
  return callersOfPerson(deps, provider, person).some(
    (each) => allowSources(deps, each).length > 0,
  );
}
