// What a disaster has left to do. Each is a finding of `doctor` until the product sees that it is
// done, or an operator dismisses it.
import type { FollowUp } from "../../generated/record-types.ts";
import type { StateView } from "../machine/state-view.ts";
import { currentLabel, type SecretRecord } from "../secrets/secret.ts";
import { readRecord } from "../storage/codecs/record-table.ts";
import { relinkPlace } from "../storage/new-cluster.ts";
import { recordsOf } from "./all-records.ts";
import { changeRecords, type PlannedRecords } from "./change-records.ts";
import type { Handler, ProposingCall } from "./operation-call.ts";
import { recordTables } from "../storage/codecs/record-tables.ts";
import { commandLine, quotedCommand } from "../../contract/commands/remedy.ts";

const { followUp: table } = recordTables;
/** In one Raft entry. */
const batchSize = 500;

export const relinkId = relinkPlace.id;
/** Present until the leader has noted which logins it must try. */
export const loginsId = "logins";

export function putFollowUp(
  records: PlannedRecords,
  id: string,
  followUp: Pick<FollowUp, "message" | "remedy"> & Partial<FollowUp>,
): void {
  records.put(table, id, { isError: false, regions: [], compared: [], ...followUp });
}

export function dismissCommand(id: string): string {
  return commandLine("doctor", { dismiss: id });
}

/** Has the leader try the login of each rotated secret, and repair it from `repairAt` on. */
export function requestLoginChecks(records: PlannedRecords, repairAt: number): void {
  putFollowUp(records, loginsId, {
    message: "The logins of rotated secrets have yet to be tried.",
    remedy: "The leader is about to do that.",
    repairAt,
  });
}

/** For orphans of a rotated secret, whose password may be the one that its target has. */
export async function tryLogins(call: ProposingCall): Promise<void> {
  await changeRecords(call, (records) => {
    if (!records.get(table, loginsId)) requestLoginChecks(records, call.deps.clock.now());
  });
}

export function loginId(name: string): string {
  return `login:${name}`;
}

export function loginFollowUp(view: Pick<StateView, "record">, name: string): FollowUp | undefined {
  return readRecord(view, table, loginId(name));
}

/** Whether the current value is that of an account which the secret is known to have controlled. */
export function isAccountProven(view: StateView, name: string): boolean {
  const proven = loginFollowUp(view, name)?.provenVersion;
  return proven !== undefined && proven === view.secret(name)?.labels.get(currentLabel);
}

export function awaitRegions(
  records: PlannedRecords,
  regions: readonly string[],
  compared: readonly string[] = [],
): void {
  if (regions.length === 0) {
    records.remove(table, relinkId);
    return;
  }
  putFollowUp(records, relinkId, {
    message: `Since its recovery, this region has not caught up with ${regions.join(", ")}. It may serve replaced or deleted secrets, and starts no scheduled rotation of those that it replicates there.`,
    remedy: `Link them again with the commands that ${quotedCommand("region status")} prints there. If one is lost permanently, run ${quotedCommand("region forget")}.`,
    regions,
    compared,
  });
}

/** A region has brought this one up to date once it was compared, and nothing is pending for it. */
export async function noteContact(
  call: ProposingCall,
  region: string,
  what: "compared" | "current" | "forgotten",
): Promise<void> {
  const isAwaited = (known: FollowUp | undefined): known is FollowUp =>
    known?.regions.includes(region) === true &&
    (what === "forgotten" || known.compared.includes(region) === (what === "current"));
  if (!isAwaited(readRecord(call.deps.group.view, table, relinkId))) return;
  await changeRecords(call, (records) => {
    const known = records.get(table, relinkId);
    if (!isAwaited(known)) return;
    const left = known.regions.filter((each) => each !== region || what === "compared");
    awaitRegions(records, left, [...known.compared, region]);
  });
}

/** Whether a region that this one has not heard since its recovery may have a later state of it. */
export function awaitsRelink(
  view: Pick<StateView, "record">,
  { placement }: SecretRecord,
): boolean {
  const regions = placement && readRecord(view, table, relinkId)?.regions;
  return placement?.copies.some(({ region }) => regions?.includes(region)) === true;
}

export const dismissFollowUp: Handler<"DismissFollowUp"> = async (call, { id }) => {
  const ids: string[] = [];
  for await (const found of recordsOf(call.deps.group.view, table.name, id)) {
    if (found.id === id || found.id.startsWith(`${id}:`)) ids.push(found.id);
  }
  for (let at = 0; at < ids.length; at += batchSize) {
    await changeRecords(call, (records) => {
      for (const each of ids.slice(at, at + batchSize)) records.remove(table, each);
    });
  }
  return { dismissed: ids.length };
};
