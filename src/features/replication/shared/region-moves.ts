// How a caller drives SwitchOver, FailOver and FailBack, for the command line and the console.
import type {
  ConsultedRegion,
  FailOverResponse,
  ReadinessFinding,
  StatusResponse,
  TornBatch,
  UncheckedRegion,
} from "../../../generated/public-contract.ts";
import { quotedCommand } from "../../../contract/commands/remedy.ts";
import { hazard, type Hazard } from "../../../contract/hazards.ts";

export const defaultMoveWaitSeconds = 300;

interface Moved {
  readonly secrets?: number;
  readonly complete?: boolean;
}

/**
 * Repeats the call until the move is complete or `waitSeconds` pass, so that lagging replicas can
 * catch up. Each call resumes the previous one. Returns the last response, with `secrets` summed.
 */
export async function untilComplete<Response extends Moved>(
  send: () => Promise<Response>,
  waitSeconds: number,
  onProgress?: (soFar: Response) => void,
): Promise<Response> {
  const end = performance.now() + waitSeconds * 1_000;
  for (let secrets = 0; ;) {
    const response = await send();
    secrets += response.secrets ?? 0;
    const soFar = { ...response, secrets };
    onProgress?.(soFar);
    if (response.complete === true || performance.now() > end) return soFar;
    await new Promise((resolve) => setTimeout(resolve, 200));
  }
}

interface Plan extends Moved {
  readonly hasMore?: boolean;
  /** Only the plan of a failover has it. */
  readonly consulted?: readonly ConsultedRegion[];
}

/** Whether a dry run counted only some of the secrets. A failover waits for none of them. */
export function isPartlyCounted({ complete, hasMore, consulted }: Plan): boolean {
  return consulted === undefined ? hasMore === true : complete !== true;
}

/** A switchover is planned, so there is time to repair the other region first. */
export function findSwitchoverHazards(to: string, findings: readonly ReadinessFinding[]): Hazard[] {
  const isFailing = findings.some(
    ({ kind }) => kind === "target_failing" || kind === "key_unusable",
  );
  return isFailing ? [hazard("region_not_ready", { to })] : [];
}

/**
 * Judges the plan of a failover of all secrets. Every failover can lose the latest writes. But if
 * more secrets are behind than the standby has, its first copy has not arrived. A standby without
 * any secret is whole only if the lost region has reported it as ready. A failover that has
 * already moved the identities may always continue.
 */
export function findFailoverHazards(plan: FailOverResponse, { identityHome }: Links): Hazard[] {
  const { region: to, from, secrets = 0, announced, findings, findingsAt } = plan;
  if (to === undefined || from === undefined || identityHome !== from) return [];
  const count = (kind: string): number => findings.find((each) => each.kind === kind)?.count ?? 0;
  const behind = Math.max(announced.length, count("lagging_replica") + count("failed_replica"));
  const mayLackAll = secrets === 0 && (findingsAt === undefined || findings.length > 0);
  const isIncomplete = !isPartlyCounted(plan) && (behind > secrets || mayLackAll);
  return isIncomplete ? [hazard("standby_incomplete", { to, from, secrets })] : [];
}

/**
 * Lists the consoles of the region's nodes if `origin` may be a load balancer that follows the
 * active region. The list is empty if `origin` is a node's own, or if the region has no standby.
 */
export function listDirectConsoles(
  { members, standby }: Pick<StatusResponse, "members" | "standby">,
  origin: string,
): string[] {
  const addresses = members.flatMap(({ httpsAddress }) => httpsAddress ?? []);
  const origins = addresses.map((address) => new URL(address).origin);
  if (standby === undefined || origins.includes(origin)) return [];
  return origins.map((each) => `${each}/console/`);
}

export function describeUnchecked({ region, problem }: UncheckedRegion): string {
  return `${region} could not be checked for later writes: ${problem?.replace(/\.?$/, ".")}`;
}

/** Says why a comparison with `compared` took nothing over, and how the operator can go on. */
export function describeWaysToDecide(
  compared: string,
  unchecked: readonly UncheckedRegion[],
): string {
  return (
    `${unchecked.map(describeUnchecked).join(" ")} ` +
    "Nothing that may be newer there was taken over. Compare again once that is fixed. " +
    `If the region is permanently lost, run ${quotedCommand("region forget", "REGION")} first, or run ` +
    `${quotedCommand("region compare", compared, { decide: true, force: true })} to go on without its later writes.`
  );
}

export function describeTornBatch({
  token,
  appliedAt,
  missing = 0,
  missingSecrets,
}: TornBatch): string {
  if (token === undefined) {
    return "Further atomic batches may have arrived in part: too many overlap to name them.";
  }
  const more = missing > missingSecrets.length ? ", …" : "";
  const names = missingSecrets.length === 0 ? "" : ` (${missingSecrets.join(", ")}${more})`;
  return (
    `The atomic batch ${token} of ${new Date(appliedAt ?? 0).toISOString()} arrived in part. ` +
    `Secrets that lack its change: ${missing}${names}. Apply it again.`
  );
}

export function describeConsulted(
  { region = "", problem, newer = 0, hasNewerIdentities, others = 0 }: ConsultedRegion,
  { from, were }: { readonly from: string; readonly were: "are" | "were" | "would be" },
): readonly string[] {
  const isAhead = newer > 0 || hasNewerIdentities === true;
  return [
    newer > 0 && `Secrets that are newer in ${region}, and ${were} taken from there: ${newer}.`,
    hasNewerIdentities && `The identities are newer in ${region}, and ${were} taken from there.`,
    problem === undefined && !isAhead && `${region} has nothing newer.`,
    problem !== undefined &&
      `${region} could not be asked, so what is newer there becomes orphans. ${problem}`,
    others > 0 &&
      `Secrets of ${from} that only ${region} can take over: ${others}. Run ${quotedCommand("region failover", { to: region, from })} after this one.`,
  ].filter((line) => typeof line === "string");
}

interface Links {
  readonly region?: string | undefined;
  readonly identityHome?: string | undefined;
  readonly identityRegions?: readonly string[] | undefined;
  readonly regions?: readonly { readonly region?: string | undefined }[] | undefined;
}

/** The regions that share the identities of their source, `region`, without a link to it. */
export function unlinkedFollowers({
  region,
  identityHome,
  identityRegions = [],
  regions = [],
}: Links): readonly string[] {
  if (identityHome !== region) return [];
  const linked = new Set([region, ...regions.map((each) => each.region)]);
  return identityRegions.filter((each) => !linked.has(each));
}
