// The rows of the error table (errors.ts) that concern other regions.
import { regionJoinSentences, regionTicketSentences } from "./refusal-words.ts";

type None = Record<string, never>;

export interface RegionRefusalFacts {
  region_unknown: { region: string };
  region_ambiguous: { regions: readonly string[] };
  region_unreachable: { reason: string };
  identities_not_shared: { region: string };
  too_many_rules: { limit: number };
  region_ticket_refused: { reason: keyof typeof regionTicketSentences };
  region_join_impossible: { reason: keyof typeof regionJoinSentences };
  region_parcel_refused: { reason: "out_of_order" | "not_authentic" };
  identities_elsewhere: { region: string };
  identities_decided_here: { region: string };
  orphan_not_adopted: { region: string; reason: string };
  orphan_not_found: None;
  orphan_without_value: None;
}

export const regionSentences: {
  readonly [Code in keyof RegionRefusalFacts]: (facts: RegionRefusalFacts[Code]) => string;
} = {
  region_unknown: ({ region }) => `This region does not know ${region}.`,
  region_ambiguous: ({ regions }) =>
    regions.length === 0
      ? "This region knows no other."
      : `Say which region does not answer: one of ${regions.join(", ")}.`,
  identities_not_shared: ({ region }) =>
    `This region does not share identities with ${region}. Run "holdfast region identities ` +
    'share" in the region that manages them, and "holdfast region identities follow" in the other.',
  too_many_rules: ({ limit }) =>
    `A region can have at most ${limit} protection rules for each other region. Use a common ` +
    "prefix or tag instead.",
  identities_elsewhere: ({ region }) =>
    `Principals, policies, key aliases and shared rotation functions are those of ${region} here. Change them there.`,
  region_unreachable: ({ reason }) => `The other region cannot be reached: ${reason}`,
  region_ticket_refused: ({ reason }) => regionTicketSentences[reason],
  region_join_impossible: ({ reason }) =>
    `The two regions cannot get to know each other: ${regionJoinSentences[reason]}.`,
  region_parcel_refused: ({ reason }) =>
    reason === "out_of_order"
      ? "The parcel is not the next one."
      : "The parcel was not sealed by that region for this one, or has been changed.",
  identities_decided_here: ({ region }) =>
    `${region} manages the shared identities; run this command in the region that is to follow. ` +
    "To move them, use `holdfast region switchover`. To do it here anyway, add --force.",
  orphan_not_adopted: ({ region, reason }) =>
    `The primary region ${region} did not confirm the new version, and the orphan is kept: ${reason}`,
  orphan_not_found: () =>
    "There is no such orphan in this region. `holdfast region orphans list` shows them, in the " +
    "region that retains them.",
  orphan_without_value: () => "This orphan keeps settings, and has no value to adopt.",
};
