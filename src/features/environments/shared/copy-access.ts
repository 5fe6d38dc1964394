// Lists the shares, grants and approval rules that a copy lacks, and says which of them a copy must
// not get, even from an administrator. What the copy already has is never replaced, even if it
// differs.
import { assert } from "../../../base/assert.ts";
import { folderOfReaders, shareHolder } from "../../../base/share-holders.ts";
import { pagesOf } from "../../../contract/pages.ts";
import type {
  ApprovalRuleDescription,
  GrantDescription,
  ListGrantsRequest,
} from "../../../generated/public-contract.ts";
import { isCopied, rename, type CopyFolders } from "./copy-folders.ts";
import type { CopyStep, Omission } from "./copy-steps.ts";
import { ignoreErrorCodes } from "./read-definitions.ts";
import { grantTarget } from "./shares.ts";
import type { ApiClient } from "../../../contract/api-client.ts";

type Cause = Pick<Omission, "reason" | "needsAdministrator">;

export interface Candidate {
  readonly step: CopyStep;
  /** This is present if the step must be left out. */
  readonly obstacle?: Cause | undefined;
}

interface Grant {
  readonly holder: string;
  readonly level: string;
  readonly prefix: string;
  readonly isLimited?: boolean | undefined;
  readonly isTemporary: boolean;
  readonly isOfToken: boolean;
}

/** The server validates a level, so a copy passes on one that this client does not know. */
type Level = never;

const obstacles = {
  program: {
    reason:
      "A grant to user/NAME or role/NAME is not copied automatically, because that may be an application.",
    needsAdministrator: false,
  },
  breakGlass: {
    reason: "It gives access without approval to a holder who may be a program.",
    needsAdministrator: false,
  },
  temporary: { reason: "It would replace a temporary grant.", needsAdministrator: false },
  limited: {
    reason: "In the original, a Deny or a boundary limits one of its holders.",
    needsAdministrator: false,
  },
  unchecked: {
    reason: "The server did not say whether a Deny limits one of its holders.",
    needsAdministrator: true,
  },
  noSecret: { reason: "That secret does not exist yet.", needsAdministrator: false },
  hiddenSecret: { reason: "You may not see that secret.", needsAdministrator: true },
} as const satisfies Record<string, Cause>;

/**
 * Shares come before grants, so that the server judges each grant with all that it opens. Inner
 * rules come before outer ones, for `omitOuterRule`.
 */
export async function listMissingAccess(
  client: ApiClient,
  folders: CopyFolders,
): Promise<{ readonly candidates: readonly Candidate[]; readonly isPartial: boolean }> {
  const { original, copy } = folders;
  const shares = await listAllGrants(client, { readersOf: original });
  const { grants, isPartial } = await listAllGrants(client, { prefix: original, withLimits: true });
  const present = [
    ...(await listAllGrants(client, { readersOf: copy })).grants,
    ...(await listAllGrants(client, { prefix: copy })).grants,
  ];
  const wanted = [
    ...shares.grants.flatMap((each) => renameShare(folders, each)),
    ...grants.flatMap((each) => renameGrant(folders, each)),
  ];
  const candidates: Candidate[] = [];
  for (const grant of wanted.filter(({ isTemporary }) => !isTemporary)) {
    const existing = present.find(
      (each) => each.holder === grant.holder && each.prefix === grant.prefix,
    );
    if (existing === undefined) candidates.push(await toCandidate(client, grant));
    if (existing?.isTemporary) {
      candidates.push({ step: toStep(grant), obstacle: obstacles.temporary });
    }
  }
  return { candidates: [...candidates, ...(await listMissingRules(client, folders))], isPartial };
}

function renameShare(folders: CopyFolders, share: Grant): readonly Grant[] {
  const readers = folderOfReaders(share.holder);
  if (readers === undefined || !isCopied(folders, readers)) return [];
  const holder = shareHolder(rename(folders, readers));
  // A share names nobody. It opens its source to those who have or get a grant on the copy.
  return [{ ...share, holder, prefix: rename(folders, share.prefix), isLimited: false }];
}

function renameGrant(folders: CopyFolders, grant: Grant): readonly Grant[] {
  const { holder, prefix } = grant;
  const isShare = folderOfReaders(holder) !== undefined;
  if (isShare || grant.isOfToken || !isCopied(folders, prefix)) return [];
  return [{ ...grant, prefix: rename(folders, prefix) }];
}

function toStep({ holder, level, prefix }: Grant): CopyStep & { readonly kind: "grant" } {
  return { kind: "grant", prefix, request: { holder, level, prefix } };
}

function mayBeProgram(holder: string): boolean {
  return /^(?:user|role)\//.test(holder);
}

async function toCandidate(client: ApiClient, grant: Grant): Promise<Candidate> {
  const { holder, prefix, isLimited } = grant;
  const step = toStep(grant);
  const obstacle = mayBeProgram(holder) ? obstacles.program : limitObstacle(isLimited);
  if (obstacle !== undefined || prefix === "*") return { step, obstacle };
  // The server would take the name of a secret that does not exist for a folder.
  try {
    const target = await ignoreErrorCodes(["secret_not_found"], grantTarget(client, prefix));
    if (target === undefined) return { step, obstacle: obstacles.noSecret };
    return { step: { ...step, request: { ...step.request, prefix: target } } };
  } catch (error) {
    if ((error as { code?: string }).code !== "access_denied") throw error;
    return { step, obstacle: obstacles.hiddenSecret };
  }
}

function limitObstacle(isLimited: boolean | undefined): Cause | undefined {
  if (isLimited === undefined) return obstacles.unchecked;
  return isLimited ? obstacles.limited : undefined;
}

async function listMissingRules(
  client: ApiClient,
  folders: CopyFolders,
): Promise<readonly Candidate[]> {
  const present = await listRules(client, { prefix: folders.copy });
  const rules = await listRules(client, { prefix: folders.original, withLimits: true });
  const candidates = rules.flatMap((rule): Candidate[] => {
    assert(rule.prefix !== undefined, "a listed rule has a folder");
    const { level, approvers, required, maxSeconds, requesters, breakGlass } = rule;
    const prefix = rename(folders, rule.prefix);
    const exists = present.some((each) => each.prefix === prefix && each.level === level);
    if (exists || !isCopied(folders, rule.prefix)) return [];
    const terms = { approvers, required, maxSeconds, requesters, breakGlass };
    const request = { ...terms, prefix, level: level as Level };
    const obstacle = breakGlass.some(mayBeProgram)
      ? obstacles.breakGlass
      : limitObstacle(rule.isLimited);
    return [{ step: { kind: "rule", prefix, request }, obstacle }];
  });
  return candidates.sort((one, other) => other.step.prefix.length - one.step.prefix.length);
}

async function listRules(
  client: ApiClient,
  filter: { readonly prefix: string; readonly withLimits?: true },
): Promise<readonly ApprovalRuleDescription[]> {
  const rules: ApprovalRuleDescription[] = [];
  for await (const page of pagesOf((nextToken) =>
    client.listApprovalRules({ ...filter, nextToken }),
  )) {
    rules.push(...page.rules);
  }
  return rules;
}

async function listAllGrants(
  client: ApiClient,
  filter: ListGrantsRequest,
): Promise<{ readonly grants: readonly Grant[]; readonly isPartial: boolean }> {
  const listed: GrantDescription[] = [];
  let isPartial = false;
  for await (const page of pagesOf((nextToken) => client.listGrants({ ...filter, nextToken }))) {
    listed.push(...page.grants);
    isPartial ||= page.isPartial === true;
  }
  const grants = listed.map(({ holder, level, prefix, isLimited, expiresDate, ...rest }) => {
    assert(holder !== undefined && level !== undefined && prefix !== undefined, "a grant is whole");
    const isTemporary = expiresDate !== undefined;
    const isOfToken = (rest.serviceToken ?? rest.sync) !== undefined;
    return { holder, level, prefix, isLimited, isTemporary, isOfToken };
  });
  return { grants, isPartial };
}
