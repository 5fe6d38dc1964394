// Where regions share identities, the source notes each change that gives access, as the commands
// that repeat it. If a failover or a restore then undoes the change, it becomes a follow-up.
import { isWithin } from "../../access/policy-overlap.ts";
import { keyOf, prefixText } from "../../access/grant-scope.ts";
import { isReadyMade } from "../../access/ready-made-policies.ts";
import { digestOf } from "../../crypto/digest.ts";
import type {
  Group,
  IdentityProvider,
  IncludedChanges,
  PrincipalRecord,
  ApprovalRule,
  GrantHolder,
  ServiceToken,
  Sync,
  SyncDestination,
  TrustedWorkload,
} from "../../../generated/record-types.ts";
import type { QueryView } from "../../machine/state-view.ts";
import {
  recordsIn,
  type RecordReader,
  type RecordTable,
} from "../../storage/codecs/record-table.ts";
import { rulesFor, holderText } from "../authorization/grant-holders.ts";
import { audiencesOf } from "../authorization/outside-identity.ts";
import { changeRecords, type PlannedRecords } from "../change-records.ts";
import { putFollowUp } from "../follow-ups.ts";
import type { ProposingCall } from "../operation-call.ts";
import { recordTables, identityHomeId } from "../../storage/codecs/record-tables.ts";
import {
  inlinePolicy,
  isAsStrict,
  isNarrower,
  lacking,
  onlyDenies,
  isDenyingGroup,
} from "./access-comparison.ts";
import { commandLine, quotedCommand } from "../../../contract/commands/remedy.ts";
import { holderOfGrant } from "../authorization/shares.ts";
import { toTrustId } from "../authorization/trusts.ts";

const { accessChange: table } = recordTables;
/** Older changes have reached the followers long ago. */
const maxKept = 1_000;
const batchSize = 200;
const file = "FILE";

interface Change<Content> {
  readonly id: string;
  readonly before: Content | undefined;
  readonly after: Content;
  readonly records: RecordReader;
  /** The state without the change. */
  readonly stored: RecordReader;
}

/** Words in capitals stand for what is not kept. */
type Commands = readonly (string | false | undefined)[];

function isChanged<Content>(
  { before, after }: Change<Content>,
  ...fields: (keyof Content)[]
): boolean {
  return fields.some((field) => JSON.stringify(before?.[field]) !== JSON.stringify(after[field]));
}

function ofHolder(
  holder: string,
  { before, after, records }: Change<Group | PrincipalRecord>,
): Commands {
  const attached = lacking(after.attachedPolicies, before?.attachedPolicies);
  const detached = lacking(before?.attachedPolicies, after.attachedPolicies);
  const names = new Set([...(before?.policies ?? []), ...after.policies].map(({ name }) => name));
  return [
    ...attached.map(
      (name) => !onlyDenies(records, name) && commandLine("access policy attach", name, holder),
    ),
    ...detached.map(
      (name) => onlyDenies(records, name) && commandLine("access policy detach", name, holder),
    ),
    ...[...names].map((name) => {
      const [was, is] = [before && inlinePolicy(before, name), inlinePolicy(after, name)];
      // A deleted one that allowed something stays deleted.
      if (is === undefined) {
        return (
          isWithin(was, undefined) && commandLine("access policy delete", name, { of: holder })
        );
      }
      return !isWithin(is, was) && commandLine("access policy put", name, { of: holder, file });
    }),
  ];
}

function ofPrincipal(change: Change<PrincipalRecord>): Commands {
  const { id, before, after } = change;
  const { boundary = "", trustPolicy, tags, maxSessionSeconds: maxSession } = after;
  const isUpdated = before && isChanged(change, "tags", "description", "maxSessionSeconds");
  const settings = {
    tag: tags.map(({ key, value }) => `${key}=${value}`),
    untag: lacking(
      before?.tags.map(({ key }) => key),
      tags.map(({ key }) => key),
    ),
    description: isChanged(change, "description") ? "TEXT" : undefined,
    maxSession: isChanged(change, "maxSessionSeconds") ? maxSession : undefined,
  };
  // The record of the sync gives the commands for its user.
  if (after.serviceToken?.kind === "sync" && before === undefined) return [];
  return [
    !before && !after.serviceToken?.workload && commandLine("access create", id),
    before?.disabled === true && !after.disabled && commandLine("access enable", id),
    isUpdated && commandLine("access update", id, settings),
    isChanged(change, "boundary") && commandLine("access update", id, { boundary }),
    !isWithin(trustPolicy, before?.trustPolicy) &&
      commandLine("access update", id, { trust: file }),
    ...lacking(after.groups, before?.groups).map(
      (group) =>
        !(before && isDenyingGroup(change.records, group)) &&
        commandLine("access group add", group, id),
    ),
    ...ofHolder(id, change),
  ];
}

function ofCredential(kind: "key" | "token") {
  return ({ id, before, after }: Change<{ principal: string; active: boolean }>): Commands => [
    !before && commandLine(`access ${kind} create`, after.principal),
    before?.active === false &&
      after.active &&
      commandLine("access token enable", after.principal, id),
  ];
}

function repeatTrust(
  records: RecordReader,
  { name, folder: environment, provider, subject }: ServiceToken & TrustedWorkload,
  level: string,
): string {
  const trust = records.get(recordTables.trust, toTrustId({ provider, subject }, environment));
  const lifeMs = trust?.expiresAt === undefined ? undefined : trust.expiresAt - trust.createdAt;
  const term = lifeMs === undefined ? undefined : `${lifeMs / 1_000}s`;
  const flags = { environment, level, provider, subject, for: term };
  return commandLine("token create", name, flags);
}

function repeatAllowance({ kind, account, url, caCertificates }: SyncDestination): string {
  const destination = account === undefined ? kind : `${kind}:${account}`;
  return commandLine("sync allow", destination, { url, trust: caCertificates && file });
}

function repeatSync(change: Change<Sync>): Commands {
  const { name, folder: environment, destination: to, url, only, except } = change.after;
  if (change.before === undefined) {
    return [commandLine("sync create", name, { environment, to, url, only, except, adopt: true })];
  }
  const all = only.length + except.length === 0;
  return [
    isChanged(change, "credentialGivenAt") &&
      commandLine("sync update", name, { environment, credentialFile: file }),
    isChanged(change, "only", "except") &&
      commandLine("sync update", name, { environment, only, except, all }),
  ];
}

function providerFlags(provider: IdentityProvider | undefined) {
  const isOidc = provider?.kind === "oidc";
  return {
    issuer: isOidc ? provider.issuer : undefined,
    audience: provider && audiencesOf(provider),
    keys: provider?.keys && file,
    keysUrl: provider?.keysUrl,
    authorities: provider?.authorities ? file : undefined,
    thumbprint: provider?.thumbprints,
    trustAddresses: isOidc && provider.trustsAddresses,
  };
}

/** A key that is created with material for applications survives a failover, with its alias. */
function isReturned({ records, stored }: Pick<Change<object>, "records" | "stored">, id: string) {
  const isNew = stored.get(recordTables.key, id) === undefined;
  return isNew && records.get(recordTables.applicationKey, id) !== undefined;
}

function entry<Content>(
  each: RecordTable<Content>,
  written: (change: Change<Content>) => Commands,
  removed?: (id: string, before: Content) => string | false,
) {
  const commands = (id: string, records: RecordReader, stored: RecordReader): Commands => {
    const [before, after] = [stored.get(each, id), records.get(each, id)];
    if (after !== undefined) return written({ id, before, after, records, stored });
    return [before !== undefined && removed?.(id, before)];
  };
  return [each.name, commands] as const;
}

const commandsIn = new Map([
  entry(
    recordTables.policy,
    ({ id, before, after }) => [
      before &&
        !isWithin(after.document, before.document) &&
        commandLine("access policy put", id, { file }),
    ],
    (id, before) => !isReadyMade(before) && commandLine("access policy delete", id),
  ),
  entry(
    recordTables.group,
    (change) => [
      !change.before && commandLine("access create", `group/${change.id}`),
      ...ofHolder(`group/${change.id}`, change),
    ],
    (id) => commandLine("access delete", `group/${id}`),
  ),
  entry(recordTables.principal, ofPrincipal),
  entry(recordTables.accessToken, ofCredential("token")),
  entry(recordTables.accessKey, ofCredential("key")),
  entry(recordTables.grants, ({ before, after: { holder, grants }, records }) =>
    grants
      .filter((grant) => before?.grants.some((each) => isNarrower(grant, each)) !== true)
      .map((grant) => {
        const { level, prefix, createdAt, expiresAt } = grant;
        const keyId = keyOf(prefix);
        if (keyId !== undefined) return commandLine("key grant", keyId, holder, level);
        const term =
          expiresAt === undefined ? undefined : `${Math.ceil((expiresAt - createdAt) / 60_000)}m`;
        const token = records.get(recordTables.principal, holder)?.serviceToken;
        if (token?.kind === "sync") return false;
        if (token?.workload) return repeatTrust(records, { ...token, ...token.workload }, level);
        return commandLine(
          "access grant",
          holderOfGrant(holder, grant),
          level,
          prefixText(prefix),
          { for: term },
        );
      }),
  ),
  entry(recordTables.approvalRules, ({ after: { prefix, rules }, records, stored }) =>
    rules
      .filter(
        (rule) =>
          !rulesFor(stored, prefix, rule.level).rules.some((each) => isAsStrict(rule, each)),
      )
      .map((rule) => commandWithout(records, prefixText(prefix), rule, new Set())),
  ),
  entry(recordTables.identityProvider, (change) => [
    isChanged(change, "changedAt", "trustsAddresses") &&
      commandLine("access provider put", change.id, providerFlags(change.after)),
    change.after.forOwners === true &&
      isChanged(change, "forOwners") &&
      commandLine("access provider put", change.id, { forOwners: true }),
    ...change.after.identities
      .filter(({ id }) => change.before?.identities.some((each) => each.id === id) !== true)
      .filter(({ claims }) => claims.length > 0)
      .map(({ principal, claims }) =>
        commandLine("access provider bind", change.id, principal, {
          claim: claims.map(({ key, value }) => `${key}=${value}`),
        }),
      ),
  ]),
  entry(recordTables.signOn, ({ before, after, records }) =>
    after.clients
      .filter(
        ({ changedAt }) => before?.clients.some((each) => each.changedAt === changedAt) !== true,
      )
      .map(({ provider, sealedSecret, scopes: scope, groupsClaim, label }) =>
        commandLine("access provider put", provider, {
          ...providerFlags(records.get(recordTables.identityProvider, provider)),
          sso: true,
          clientSecretFile: sealedSecret && file,
          scope,
          groupsClaim,
          label,
        }),
      ),
  ),
  entry(recordTables.syncDestinations, ({ before, after }) =>
    lacking(after.entries.map(repeatAllowance), before?.entries.map(repeatAllowance)),
  ),
  entry(recordTables.sync, repeatSync),
  entry(
    recordTables.rotationFunction,
    ({ id, after: { scope, url, grpc, builtin, authorities } }) => [
      scope !== "local" &&
        // A URL may hold a credential.
        commandLine("rotation function create", id, {
          url: url && "URL",
          grpc,
          builtin,
          trust: authorities && file,
        }),
    ],
    (id, { scope }) => scope !== "local" && commandLine("rotation function delete", id),
  ),
  entry(
    recordTables.managingService,
    ({ id, after }) => [commandLine("service create", id, after.principal)],
    (id) => commandLine("service delete", id),
  ),
  entry(recordTables.key, (change) => [
    !change.before && !isReturned(change, change.id) && commandLine("key create"),
    change.before &&
      isChanged(change, "policy") &&
      commandLine("key policy put", change.id, { file }),
    change.before?.state === "Disabled" &&
      change.after.state === "Enabled" &&
      commandLine("key enable", change.id),
  ]),
  entry(
    recordTables.keyAlias,
    ({ id, before, after, ...change }) => [
      !isReturned(change, after.keyId) &&
        commandLine(`key alias ${before ? "move" : "create"}`, id, after.keyId),
    ],
    (id) => commandLine("key alias delete", id),
  ),
]);

/** `changeRecords` for shared records. It notes the change if that gives access. */
export function changeNoted<Reply>(
  call: ProposingCall,
  plan: (records: PlannedRecords) => Reply,
): Promise<Reply> {
  return changeRecords(call, (records) => {
    const reply = plan(records);
    noteChange(records, call.deps);
    return reply;
  });
}

function noteChange(
  records: PlannedRecords,
  { group: { view }, identity, clock }: ProposingCall["deps"],
): void {
  const home = recordsIn(view).get(recordTables.identityHome, identityHomeId);
  if (home?.region !== identity.region) return;
  const at = clock.now();
  const commands = records.writes
    .flatMap(({ table: name, id }) => commandsIn.get(name)?.(id, records, recordsIn(view)) ?? [])
    .filter((each) => typeof each === "string")
    .filter((each, place, all) => all.indexOf(each) === place);
  if (commands.length === 0) return;
  const id = `${String(at).padStart(15, "0")}-${digestOf(commands.join()).slice(0, 8)}`;
  records.put(table, id, { at, commands, restoredAt: view.forgottenTimes().at(-1)?.until ?? 0 });
}

function oldestChanges(view: QueryView, limit: number) {
  return view.records({ table: table.name, prefix: "", after: undefined, limit });
}

export async function pruneAccessChanges(call: ProposingCall): Promise<void> {
  const found = await oldestChanges(call.deps.group.view, maxKept + batchSize);
  if (found.length < maxKept + batchSize) return;
  await changeRecords(call, (records) => {
    for (const { id } of found.slice(0, batchSize)) records.remove(table, id);
  });
}

function isLater(
  one: Omit<IncludedChanges, "region">,
  other: IncludedChanges | undefined,
): boolean {
  if (other === undefined) return true;
  return one.restoredAt === other.restoredAt
    ? one.revision > other.revision
    : one.restoredAt > other.restoredAt;
}

interface Replacement {
  readonly region: string;
  /** What this region's records included, and what those include that have replaced them. */
  readonly known: readonly IncludedChanges[];
  readonly included: readonly IncludedChanges[];
  readonly replaced: readonly string[];
}

/** Called when another cluster's records have replaced this region's. */
export async function noteUndone(
  { view, records }: { readonly view: QueryView; readonly records: PlannedRecords },
  { region, known, included, replaced }: Replacement,
): Promise<void> {
  const includedOf = (name: string) => included.find((each) => each.region === name);
  const own = await oldestChanges(view, 4 * maxKept);
  for (const { id, revision, content } of own) {
    records.remove(table, id);
    const { at, commands, restoredAt } = table.decode(content);
    if (!isLater({ restoredAt, revision }, includedOf(region))) continue;
    putFollowUp(records, `undone:${id}`, {
      message: `A change of identities of ${new Date(at).toISOString()} was undone.`,
      remedy: commands.join(" && "),
    });
  }
  // Only the region that made a change knows what it was.
  const others = known.filter(
    (each) => each.region !== region && isLater(each, includedOf(each.region)),
  );
  if (others.length === 0 || replaced.length === 0) return;
  putFollowUp(records, "replaced", {
    message: "Identities that were newer here may have been replaced by another region's.",
    remedy: `Review the records that ${quotedCommand("region identities show")} lists as replaced.`,
  });
}

/** The commands that repeat the changes that were undone, oldest first. */
export async function undoneChanges(view: QueryView): Promise<readonly string[]> {
  const range = { table: recordTables.followUp.name, prefix: "undone:", after: undefined };
  const found = await view.records({ ...range, limit: maxKept });
  return found.map(({ content }) => recordTables.followUp.decode(content).remedy);
}

/** The command replaces the rule, so it repeats every other term. */
export function commandWithout(
  records: RecordReader,
  folder: string,
  { level, required, maxSeconds, ...parties }: ApprovalRule,
  ids: ReadonlySet<string>,
): string {
  const names = (holders: readonly GrantHolder[]): string[] =>
    holders.map((each) => holderText(records, each));
  const others = (holders: readonly GrantHolder[]) =>
    names(holders.filter(({ id }) => !ids.has(id)));
  const approvers = others(parties.approvers);
  // The operator names a replacement, because fewer approvals would weaken the rule.
  const isShort = approvers.length < Math.min(required, parties.approvers.length || 1);
  return commandLine("access approval set", folder, {
    level,
    required,
    max: `${maxSeconds}s`,
    approvers: isShort ? [...approvers, "WHO"] : approvers,
    requesters: parties.requesters.length === 0 ? "WHO" : names(parties.requesters),
    breakGlass: others(parties.breakGlass),
  });
}
