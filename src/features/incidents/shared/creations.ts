// Lists what a leaver has created and offboarding does not remove, such as a token for `user/ci`.
//
// The audit log shows what was created, and a look-up shows whether it still exists. If the look-up
// fails, the thing remains on the list, so that a missing permission never hides it. Each row has
// the command that removes the thing, if there is such a command.
import type { GrantDescription, LeftRotation } from "../../../generated/public-contract.ts";
import {
  decryptions,
  proposalSightings,
  valueReads,
  valueWrites,
} from "../../../contract/audit-activity.ts";
import { nearestRegion, type Inquiry, type RegionActivity, type Row } from "./inquiry.ts";
import { codeOf } from "../../../contract/api-client.ts";
import { commandLine } from "../../../contract/commands/remedy.ts";
import type { RoleSessions } from "./role-sessions.ts";

/**
 * A rotation or a leased secret runs as the principal who last configured it. The leaver's audit
 * records omit later changes by other people, so each region reports what still runs as the leaver.
 */
export interface Configured {
  /** Holds the rotations that run as the leaver, by region and then by secret name. */
  readonly byRegion: Map<string, Map<string, LeftRotation>>;
  /** These regions may have left some of the leaver's rotations out of `byRegion`. */
  readonly partial: Set<string>;
  /** Has the entry `REGION NAME` for each leased secret that runs as someone else. */
  readonly takenOver: Set<string>;
}

interface Creation {
  /** Names the secret, function or principal that the leaver's call acted on. */
  readonly target: string;
  /**
   * Identifies a credential or a binding of the target. It is empty if the call created neither.
   */
  readonly id: string;
  readonly region: string;
}

interface LookUpDeps {
  readonly configured: Configured;
  readonly sessions: RoleSessions;
}

/** Returns the command that removes a creation, or undefined if the creation needs no row. */
type LookUp = (
  inquiry: Inquiry,
  creation: Creation,
  deps: LookUpDeps,
) => Promise<string | undefined>;

const noCommand = "";

/** Applies `test` to a response. A failed call counts as true, unless its error is "not found". */
async function mayExist<Found>(lookUp: Promise<Found>, test: (found: Found) => boolean) {
  try {
    return test(await lookUp);
  } catch (error) {
    const code = codeOf(error);
    if (code === undefined) throw error;
    return code !== "entity_not_found" && code !== "secret_not_found";
  }
}

const lookUpCredential: LookUp = async (inquiry, { target, id }, { sessions }) => {
  const list = inquiry.call(nearestRegion, "ListCredentials", { principal: target });
  const remains = await mayExist(list, (all) => all.credentials.some((each) => each.id === id));
  // Deleting a credential does not end the role sessions that release 0.9.0 has issued for it.
  const ending = commandLine("access end-sessions", target);
  if (remains) return `${commandLine("access token delete", target, id)} && ${ending}`;
  return (await sessions.mayOutlive(target, id)) ? ending : undefined;
};

const lookUpBinding: LookUp = async (inquiry, { target, id }) => {
  let provider = "PROVIDER";
  const remains = await mayExist(
    inquiry.call(nearestRegion, "ListIdentityProviders", {}),
    (page) => {
      const found = page.providers.find((each) =>
        each.identities.some((one) => one.identityId === id),
      );
      provider = found?.provider?.replace("provider/", "") ?? provider;
      // Only the first page is read, so the binding may be on a later one.
      return found !== undefined || page.nextToken !== undefined;
    },
  );
  return remains ? commandLine("access provider unbind", provider, target, { id }) : undefined;
};

/** Splits the target of PutGrant, such as `group/leads read shop/`. A holder may have spaces. */
export function parseGrantTarget(target: string): Record<"holder" | "level" | "prefix", string> {
  const words = target.split(" ");
  const [level = "", prefix = ""] = words.splice(-2);
  return { holder: words.join(" "), level, prefix };
}

/** The audit log has a folder as it was typed: `shop`, `shop/` or `shop/*`. */
export function listSpellings(typed: string): readonly string[] {
  return [typed, typed.replace(/\/?\*?$/, "/")];
}

/**
 * ListGrants omits a grant that the caller may not see. The checklist still has a row for it,
 * because Offboard also reports the grants that the leaver gave, and says if it leaves one out.
 */
const lookUpGrant: LookUp = async (inquiry, { target }) => {
  const { holder, level, prefix } = parseGrantTarget(target);
  const isSame = (grant: GrantDescription): boolean =>
    grant.level === level && listSpellings(prefix).some((each) => each === grant.prefix);
  const remains = await mayExist(
    inquiry.call(nearestRegion, "ListGrants", { holder, prefix }),
    (page) => page.grants.some(isSame) || page.nextToken !== undefined,
  );
  return remains ? noCommand : undefined;
};

/**
 * Returns a secret's metadata, or undefined if the call fails. DescribeSecret cannot be relayed to
 * another region, so this calls CompareVersions with a version that does not exist.
 */
async function fetchSummary(inquiry: Inquiry, region: string, name: string) {
  const request = { versions: [{ name, versionId: "none" }] };
  const response = await inquiry.call(region, "CompareVersions", request).catch(() => undefined);
  return response?.versions[0];
}

const lookUpRotation: LookUp = async (inquiry, { target, region }, { configured }) => {
  const { byRegion, partial } = configured;
  const cancel = commandLine("rotation cancel", target);
  const secret = await fetchSummary(inquiry, region, target);
  if (secret?.state === "absent" || secret?.hasRotation === false) return undefined;
  const primary = secret?.primaryRegion;
  const reported = primary === undefined ? undefined : byRegion.get(primary);
  // `listCreations` adds a row anyway for each rotation that a region has reported.
  if (reported?.has(target)) return undefined;
  // Regions do not report a secret that is scheduled for deletion, but restoring the secret would
  // resume its rotation.
  if (secret?.isDeleted) {
    return `${commandLine("secret restore", target)} && ${cancel} && ${commandLine("secret delete", target)}`;
  }
  const isTakenOver = primary !== undefined && reported !== undefined && !partial.has(primary);
  if (isTakenOver) return undefined;
  const takeOver = commandLine("secret rotate", target, { function: "FUNCTION" });
  inquiry.notes.add(
    `The rotation of ${target} may still use their permissions. Check the value of the secret, then make the rotation run with yours: ${takeOver}`,
  );
  return cancel;
};

const lookUpRotationFunction: LookUp = async (inquiry, { target, region }) => {
  const list = inquiry.call(region, "ListRotationFunctions", {});
  const remains = await mayExist(list, (all) => all.functions.some(({ name }) => name === target));
  return remains ? commandLine("rotation function delete", target) : undefined;
};

const lookUpLeasedSecret: LookUp = async (inquiry, { target, region }, { configured }) => {
  const { state, primaryRegion } = (await fetchSummary(inquiry, region, target)) ?? {};
  const remains = state !== "absent" && !configured.takenOver.has(`${primaryRegion} ${target}`);
  return remains ? commandLine("lease update", target) : undefined;
};

/** No single command undoes a backup or a change of access, so its row has an empty command. */
const alwaysList: LookUp = () => Promise.resolve(noCommand);

const leasedSecretKind = "leased secret (take it over with lease update)";

const kindsByOperation: Readonly<Record<string, readonly [kind: string, LookUp]>> = {
  CreateAccessKey: ["access key", lookUpCredential],
  CreateToken: ["token", lookUpCredential],
  BindIdentity: ["binding", lookUpBinding],
  PutGrant: ["access change (PutGrant)", lookUpGrant],
  CreateBackup: ["backup", alwaysList],
  RotateSecret: ["rotation", lookUpRotation],
  RegisterRotationFunction: ["rotation function", lookUpRotationFunction],
  CreateLeasedSecret: [leasedSecretKind, lookUpLeasedSecret],
  UpdateLeasedSecret: [leasedSecretKind, lookUpLeasedSecret],
};

/**
 * These operations need no row here. The values, keys, service tokens and syncs that a leaver used
 * have their own rows, as have the grants on keys that they gave. Offboarding revokes their access
 * requests.
 */
const ignoredOperations = [
  ...valueReads,
  ...valueWrites,
  ...proposalSightings,
  ...decryptions,
  "PutKeyGrant",
  "RequestAccess",
  "CreateServiceToken",
  "RenewServiceToken",
  "CreateSync",
  "UpdateSync",
  "ResumeSync",
];

/** Skips what the leaver created for their own account, which offboarding disables. */
export async function listCreations(
  inquiry: Inquiry,
  activities: readonly RegionActivity[],
  leaverNames: ReadonlySet<string>,
  deps: LookUpDeps,
): Promise<readonly Row[]> {
  const rows = new Map<string, Row>();
  for (const { operation = "", target, id = "", region } of activities) {
    if (ignoredOperations.includes(operation)) continue;
    if (target === undefined || leaverNames.has(target)) continue;
    const [Kind, lookUp] = kindsByOperation[operation] ?? [
      `access change (${operation})`,
      alwaysList,
    ];
    const Command = await lookUp(inquiry, { target, id, region }, deps);
    const Name = id === "" ? target : `${id} of ${target}`;
    if (Command !== undefined) rows.set(Kind + Name, { Kind, Name, Region: region, Command });
  }
  for (const [Region, rotations] of deps.configured.byRegion) {
    const check = Region === inquiry.nearest ? "Check" : `In ${Region}, check`;
    for (const [Name, { command }] of rotations) {
      const Kind = "rotation";
      const Command = commandLine("rotation cancel", Name);
      rows.set(Kind + Name, { Kind, Name, Region, Command });
      inquiry.notes.add(
        `They configured the rotation of ${Name}. ${check} the value of the secret, then make the rotation run with your permissions: ${command}`,
      );
    }
  }
  return [...rows.values()];
}
