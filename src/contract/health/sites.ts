// Whether a region whose voters are at several sites would survive the loss of each.
import { quotedCommand } from "../commands/remedy.ts";
import { warningOf, type Problem } from "./finding.ts";

interface Placed {
  readonly site?: string | undefined;
  readonly grpcAddress?: string | undefined;
  readonly standing?: string | undefined;
}

function votersOf(members: readonly Placed[]): readonly Placed[] {
  return members.filter(({ standing }) => standing !== "learner");
}

/** The voters' sites, if there are several. */
export function spannedSites(members: readonly Placed[]): readonly string[] {
  const sites = new Set(votersOf(members).flatMap(({ site }) => site ?? []));
  return sites.size > 1 ? [...sites] : [];
}

export function siteProblem(members: readonly Placed[]): Problem | undefined {
  const voters = votersOf(members);
  // A voter without a label may be at any of the sites.
  const vital = spannedSites(members).filter(
    (lost) => 2 * voters.filter(({ site = lost }) => site !== lost).length <= voters.length,
  );
  if (vital.length === 0) return undefined;
  const loss = `The loss of site ${vital.join(" or ")}`;
  return voters.some(({ site }) => site === undefined)
    ? warningOf(
        `${loss} may end the quorum, because not every voter names its site.`,
        `Start each with --site. ${quotedCommand("cluster members")} lists them.`,
      )
    : warningOf(
        `${loss} would end the quorum.`,
        "Use three sites, each with fewer than half of the voters. See docs/operate/sites.md.",
      );
}

/** Any other single endpoint may be a load balancer. */
export function endpointProblem(
  members: readonly Placed[],
  endpoints: readonly string[],
): Problem | undefined {
  const all = members.flatMap(({ grpcAddress }) => grpcAddress ?? []);
  if (spannedSites(members).length === 0 || !all.includes(endpoints.join())) return undefined;
  return warningOf(
    "This client knows only one node, so it would stop with that node's site.",
    `Set HOLDFAST_ENDPOINT or --endpoint to ${all.join()}.`,
  );
}
