// What a leaver created, from the audit log, as far as it still exists.
import type { LeftRotation } from "../../../generated/public-contract.ts";
import { proposalSightings, valueReads, valueWrites } from "../../../contract/audit-activity.ts";
import { codeOf, type Inquiry, type RegionActivity, type Row } from "./inquiry.ts";
import { commandLine } from "../../../contract/commands/remedy.ts";

/** What the regions know about who last configured something, which the audit log does not show. */
export interface Configured {
  /** The leaver's rotations, by region and secret. */
  readonly byRegion: Map<string, Map<string, LeftRotation>>;
  /** The regions whose list may lack some, so that the audit log decides. */
  readonly partial: Set<string>;
  /** The primary region and name of each leased secret that runs as someone else. */
  readonly takenOver: Set<string>;
}

/** Resolves to the command that removes it, or to undefined if it is gone. */
type Removal = (
  inquiry: Inquiry,
  created: { readonly target: string; readonly id: string; readonly region: string },
  listed: Configured,
) => Promise<string | undefined>;

/** What the caller cannot look up is taken to exist. */
async function exists<Found>(lookUp: Promise<Found>, test: (found: Found) => boolean) {
  try {
    return test(await lookUp);
  } catch (error) {
    const code = codeOf(error);
    if (code === undefined) throw error;
    return code !== "entity_not_found" && code !== "secret_not_found";
  }
}

const credential: Removal = async (inquiry, { target, id }) => {
  const list = inquiry.call("", "ListCredentials", { principal: target });
  const stays = await exists(list, (all) => all.credentials.some((each) => each.id === id));
  // The role sessions that a credential has started outlive it.
  const ending = commandLine("access end-sessions", target);
  return stays ? `${commandLine("access token delete", target, id)} && ${ending}` : undefined;
};

const binding: Removal = async (inquiry, { target, id }) => {
  let name = "PROVIDER";
  const stays = await exists(inquiry.call("", "ListIdentityProviders", {}), (page) => {
    const found = page.providers.find((each) =>
      each.identities.some((one) => one.identityId === id),
    );
    name = found?.provider?.replace("provider/", "") ?? name;
    return found !== undefined || page.nextToken !== undefined;
  });
  return stays ? commandLine("access provider unbind", name, target, { id }) : undefined;
};

/** Unlike DescribeSecret, this can be called in another region. Undefined if the call fails. */
async function summaryOf(inquiry: Inquiry, region: string, name: string) {
  const request = { versions: [{ name, versionId: "none" }] };
  const response = await inquiry.call(region, "CompareVersions", request).catch(() => undefined);
  return response?.versions[0];
}

const rotation: Removal = async (inquiry, { target, region }, { byRegion, partial }) => {
  const cancel = commandLine("rotation cancel", target);
  const found = await summaryOf(inquiry, region, target);
  const { state, hasRotation, isDeleted, primaryRegion = "" } = found ?? {};
  const listed = byRegion.get(primaryRegion);
  if (state === "absent" || hasRotation === false || listed?.has(target)) return undefined;
  // A list omits secrets that are scheduled for deletion, whose rotation a restore resumes.
  if (isDeleted) {
    return `${commandLine("secret restore", target)} && ${cancel} && ${commandLine("secret delete", target)}`;
  }
  if (listed !== undefined && !partial.has(primaryRegion)) return undefined;
  const takeOver = commandLine("secret rotate", target, { function: "FUNCTION" });
  inquiry.notes.add(
    `The rotation of ${target} may run as them. Check its value, and take it over: ${takeOver}`,
  );
  return cancel;
};

const rotationFunction: Removal = async (inquiry, { target, region }) => {
  const list = inquiry.call(region, "ListRotationFunctions", {});
  const stays = await exists(list, (all) => all.functions.some(({ name }) => name === target));
  return stays ? commandLine("rotation function delete", target) : undefined;
};

const noCommand: Removal = () => Promise.resolve("");

const leasedSecret = [
  "leased secret (take it over with lease update)",
  async (inquiry, { target, region }, { takenOver }) => {
    const { state, primaryRegion } = (await summaryOf(inquiry, region, target)) ?? {};
    const stays = state !== "absent" && !takenOver.has(`${primaryRegion} ${target}`);
    return stays ? commandLine("lease update", target) : undefined;
  },
] satisfies [string, Removal];

const kinds: Readonly<Record<string, readonly [kind: string, Removal]>> = {
  CreateAccessKey: ["access key", credential],
  CreateToken: ["token", credential],
  BindIdentity: ["binding", binding],
  CreateBackup: ["backup", noCommand],
  RotateSecret: ["rotation", rotation],
  RegisterRotationFunction: ["rotation function", rotationFunction],
  CreateLeasedSecret: leasedSecret,
  UpdateLeasedSecret: leasedSecret,
};

/** Their own requests are among what is revoked. */
const leavingNothing = [...valueReads, ...valueWrites, ...proposalSightings, "RequestAccess"];

/** `names`: the leaver's own. */
export async function creations(
  inquiry: Inquiry,
  activities: readonly RegionActivity[],
  names: ReadonlySet<string>,
  listed: Configured,
): Promise<readonly Row[]> {
  const rows = new Map<string, Row>();
  for (const { operation = "", target, id = "", region } of activities) {
    if (leavingNothing.includes(operation) || target === undefined || names.has(target)) continue;
    const [Kind, removal] = kinds[operation] ?? [`access change (${operation})`, noCommand];
    const Command = await removal(inquiry, { target, id, region }, listed);
    const Name = id === "" ? target : `${id} of ${target}`;
    if (Command !== undefined) rows.set(Kind + Name, { Kind, Name, Region: region, Command });
  }
  for (const [Region, rotations] of listed.byRegion) {
    const check = Region === inquiry.nearest ? "Check" : `In ${Region}, check`;
    for (const [Name, { command }] of rotations) {
      const [Kind, Command] = ["rotation", commandLine("rotation cancel", Name)];
      rows.set(Kind + Name, { Kind, Name, Region, Command });
      inquiry.notes.add(
        `They configured the rotation of ${Name}. ${check} its value, and take it over: ${command}`,
      );
    }
  }
  return [...rows.values()];
}
