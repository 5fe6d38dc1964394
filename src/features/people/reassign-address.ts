// ReassignAddress. A right that names an address applies to whoever owns the address, and one that
// names a subject stays with that account. So the rights are renamed before the address passes.
import { keyOf, prefixText, secretOf } from "../../core/access/grant-scope.ts";
import { foldedAddress, personId } from "../../core/access/principal.ts";
import { hex } from "../../base/bytes.ts";
import { shellWord } from "../../base/env-file.ts";
import { commandLine } from "../../contract/commands/remedy.ts";
import type {
  ApprovalRule,
  BoundIdentity,
  Grant,
  GrantHolder,
  IdentityProvider,
} from "../../generated/record-types.ts";
import { changeAccess } from "../../core/services/access/change-access.ts";
import { removeGrants } from "../../core/services/access/plan-entities.ts";
import { endPersonSessions, setPersonState } from "../../core/services/access/revocations.ts";
import { allOf } from "../../core/services/all-records.ts";
import { holderNamed, rulesId } from "../../core/services/authorization/grant-holders.ts";
import {
  addressEntry,
  ownerOf,
  personHolder,
  personRecord,
  type NamedPerson,
} from "../../core/services/authorization/persons.ts";
import type { PlannedRecords } from "../../core/services/change-records.ts";
import type { Handler, OperationCall } from "../../core/services/operation-call.ts";
import { commandWithout } from "../../core/services/regions/access-changes.ts";
import { recordTables } from "../../core/storage/codecs/record-tables.ts";
import { addGrant, isInForce, maySeeGrant } from "../grants/api.ts";
import { needPerson } from "./manage-people.ts";
import { mergePerson } from "./merge-persons.ts";
import { folderResource, mayOnFolder } from "../../core/services/access/folder-resource.ts";
import { invalid } from "../../contract/errors/invalid.ts";

export const reassignAddress: Handler<"ReassignAddress"> = async (call, request) => {
  const rules = await allOf(call.deps.group.view, recordTables.approvalRules);
  const folders = rules.map(([{ prefix }]) => prefix);
  const warnings = await changeAccess(call, (records, { now }) => {
    const [named, subject] = [needPerson(records, request.who), foldedAddress(request.subject)];
    const { provider, issuer, name } = named;
    const former = ownerOf(records, issuer, name);
    const isKnown = personRecord(records, { issuer, subject }) !== undefined;
    const notes = isKnown ? [] : [`Nobody has signed in as ${personHolder(provider, subject)}.`];
    assignAddress(records, named, subject, now);
    if (former === undefined || former.subject === subject) return notes;
    endPersonSessions(records, personId(former), now);
    const isOffboarded = call.deps.access.known.isPersonDisabled(former);
    const rights = new Rights(call, records, { provider, folders });
    if (request.samePerson === true) {
      if (isOffboarded) throw invalid("samePerson", "not be set for a person who was offboarded");
      rights.rename({ key: "sub", value: former.subject }, { key: "email", value: name });
      return notes;
    }
    // The former owner stays offboarded under their subject.
    if (isOffboarded) {
      setPersonState(records, personId({ issuer, subject: foldedAddress(name) }), "enabled", now);
    }
    rights.rename({ key: "email", value: name }, { key: "sub", value: former.subject });
    return [...notes, ...rights.heldBy(former.subject, subject)];
  });
  return { warnings };
};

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

type Claim = BoundIdentity["claims"][number];

interface Place {
  readonly provider: IdentityProvider;
  /** Those that have approval rules. */
  readonly folders: readonly string[];
}

function isSame(one: Claim, other: Claim): boolean {
  return one.key === other.key && foldedAddress(one.value) === foldedAddress(other.value);
}

/** The grants, approval rules and bindings that name a person. */
class Rights {
  readonly #call: OperationCall;
  readonly #records: PlannedRecords;
  readonly #place: Place;

  constructor(call: OperationCall, records: PlannedRecords, place: Place) {
    this.#call = call;
    this.#records = records;
    this.#place = place;
  }

  #holder(name: string): GrantHolder {
    return holderNamed(this.#records, personHolder(this.#place.provider, name)) ?? { name, id: "" };
  }

  /** Each gets a new ID, because the old one counts as revoked in every region. */
  rename(from: Claim, to: Claim): void {
    const [records, { clock, entropy }] = [this.#records, this.#call.deps];
    const [before, after] = [this.#holder(from.value), this.#holder(to.value)];
    if (before.id === after.id) return;
    const newId = (): string => hex(entropy.bytes(10));
    for (const grant of removeGrants(
      records,
      recordTables.grants,
      before.id,
      (each) => !each.isRequested,
    )) {
      if (isInForce(grant, clock.now())) {
        addGrant(records, recordTables.grants, after, {
          ...grant,
          id: newId(),
          createdAt: clock.now(),
          isByAddress: undefined,
        });
      }
    }
    for (const prefix of this.#place.folders) {
      const { rules = [] } = records.get(recordTables.approvalRules, rulesId(prefix)) ?? {};
      if (!rules.some((rule) => isNamedIn(rule, before))) continue;
      const renamed = rules.map((rule) =>
        isNamedIn(rule, before) ? { ...replaced(rule, before, after), id: newId() } : rule,
      );
      records.put(recordTables.approvalRules, rulesId(prefix), { prefix, rules: renamed });
    }
    const { provider } = this.#place;
    const identities = provider.identities.map((binding) => {
      if (!binding.claims.some((claim) => isSame(claim, from))) return binding;
      const others = binding.claims.filter(({ key }) => key !== from.key);
      const claims = others.some(({ key }) => key === to.key) ? others : [...others, to];
      return { ...binding, id: newId(), claims };
    });
    if (identities.some((each, at) => each !== provider.identities[at])) {
      records.put(recordTables.identityProvider, provider.name, { ...provider, identities });
    }
  }

  /** What stays with one subject, each with the command that gives it to another. */
  heldBy(subject: string, successor: string): string[] {
    const [records, call] = [this.#records, this.#call];
    const { name: provider } = this.#place.provider;
    const [former, next] = [this.#holder(subject), this.#holder(successor)];
    const stays = (what: string, command: string): string =>
      `The ${what} stays with ${former.name}. To repeat it: ${command}`;
    const grants = (records.get(recordTables.grants, former.id)?.grants ?? [])
      .filter(
        (each) =>
          !each.isRequested &&
          isInForce(each, call.deps.clock.now()) &&
          maySeeGrant(call, each, ""),
      )
      .map((grant) =>
        stays(
          `grant ${grant.level} ${shellWord(prefixText(grant.prefix))}`,
          grantCommand(call, next.name, grant),
        ),
      );
    const rules = this.#place.folders.flatMap((prefix) =>
      (records.get(recordTables.approvalRules, rulesId(prefix))?.rules ?? [])
        .filter((rule) => isNamedIn(rule, former) && mayOnFolder(call, "ListApprovalRules", prefix))
        .map((rule) =>
          stays(
            `part in the approval rule on ${prefixText(prefix)}`,
            commandWithout(records, prefixText(prefix), replaced(rule, former, next), new Set()),
          ),
        ),
    );
    const own = { key: "sub", value: subject };
    const bindings = (records.get(recordTables.identityProvider, provider)?.identities ?? [])
      .filter(({ claims }) => claims.some((each) => isSame(each, own)))
      .map(({ principal, claims }) => {
        const claim = claims.map(({ key, value }) => `${key}=${key === "sub" ? successor : value}`);
        return stays(
          `binding to ${principal}`,
          commandLine("access provider bind", provider, principal, { claim }),
        );
      });
    return [...grants, ...rules, ...bindings];
  }
}

function isNamedIn(
  { approvers, requesters, breakGlass }: ApprovalRule,
  { id }: GrantHolder,
): boolean {
  return [...approvers, ...requesters, ...breakGlass].some((each) => each.id === id);
}

function replaced(rule: ApprovalRule, from: GrantHolder, to: GrantHolder): ApprovalRule {
  const inList = (holders: readonly GrantHolder[]): GrantHolder[] => [
    ...new Map(
      holders.map((each) => (each.id === from.id ? to : each)).map((each) => [each.id, each]),
    ).values(),
  ];
  const { approvers, requesters, breakGlass } = rule;
  return {
    ...rule,
    approvers: inList(approvers),
    requesters: inList(requesters),
    breakGlass: inList(breakGlass),
  };
}

/** The name of a secret may have become that of a folder, and its ARN has not. */
function grantCommand(
  call: OperationCall,
  to: string,
  { level, prefix, expiresAt }: Grant,
): string {
  const keyId = keyOf(prefix);
  if (keyId !== undefined) return commandLine("key grant", keyId, to, level);
  const target = secretOf(prefix) ? folderResource(call, prefix).arn : prefixText(prefix);
  const seconds = expiresAt && Math.ceil((expiresAt - call.deps.clock.now()) / 1_000);
  return commandLine("access grant", to, level, target, {
    for: seconds ? `${seconds}s` : undefined,
  });
}
