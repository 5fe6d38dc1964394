// What the placement of a secret becomes by the answer of a region that was told of it.
import { regionOf } from "../../base/arn.ts";
import { without } from "../../base/without.ts";
import {
  compareMarks,
  withNewHome,
  type Placement,
  type RegionCopy,
} from "../../secrets/placement.ts";
import type { SecretRecord } from "../../secrets/secret.ts";
import { markFrom } from "../../storage/codecs/placement-row.ts";
import type { PackedItem } from "./packed-item.ts";
import { outcomes, type ItemAnswer } from "../link-codec.ts";

export interface HeardAnswer {
  readonly region: string;
  readonly sent: Pick<PackedItem, "copy" | "mark">;
  readonly answer: ItemAnswer;
}

/** Nothing, when the answer changes nothing: the region is told again. */
export function afterAnswer(
  secret: Pick<SecretRecord, "arn" | "placement">,
  { region, sent, answer }: HeardAnswer,
): Placement | undefined {
  const { placement } = secret;
  const copy = placement?.copies.find((each) => each.region === region);
  // It was asked for something else meanwhile.
  if (placement === undefined || copy?.task !== sent.copy.task) return undefined;
  const follow = successors[answer.outcome ?? outcomes.ITEM_OUTCOME_UNSPECIFIED];
  return follow?.({ here: regionOf(secret.arn), placement, copy, sent, answer });
}

interface AnsweredCopy extends Omit<HeardAnswer, "region"> {
  readonly here: string;
  readonly placement: Placement;
  readonly copy: RegionCopy;
}

/** Whatever has no row changes nothing. */
const successors: Readonly<
  Partial<Record<number, (answered: AnsweredCopy) => Placement | undefined>>
> = {
  [outcomes.ITEM_OUTCOME_DONE]: (answered) => {
    const { placement, copy } = answered;
    const isEnded = copy.task === "remove" || copy.task === "release";
    return isEnded ? withoutCopy(placement, copy) : withCopy(placement, answeredCopy(answered));
  },
  [outcomes.ITEM_OUTCOME_FAILED]: (answered) => {
    const { placement, copy, answer } = answered;
    const failure = answer.reason ?? "";
    // Nobody decides about it until it is taken: it is told again.
    if (copy.task === "lead") {
      return copy.failure === failure ? undefined : withCopy(placement, { ...copy, failure });
    }
    const { behindSince } = copy;
    // A request to overwrite, and who made it, stay for the next attempt.
    return withCopy(placement, { ...copy, ...answeredCopy(answered), failure, behindSince });
  },
  [outcomes.ITEM_OUTCOME_SUPERSEDED]: superseded,
  [outcomes.ITEM_OUTCOME_AHEAD]: (answered) => {
    const { placement, copy } = answered;
    // It leads already, and has gone on: only its answer was lost.
    if (copy.task === "lead") return withCopy(placement, answeredCopy(answered));
    // This region was brought back from a backup: what it says from now on is later.
    return withNewHome(placement, { ...placement, grantedBy: placement.home });
  },
};

function superseded({ here, placement, copy, answer }: AnsweredCopy): Placement | undefined {
  const mark = markFrom(answer.mark);
  // Who was to hear of a release is not the home any more: its successor is told.
  if (copy.task === "release") {
    const rest = withoutCopy(placement, copy);
    return mark.home === here ? rest : withCopy(rest, { ...copy, region: mark.home });
  }
  if (compareMarks(mark, placement) <= 0) return undefined;
  // It was to take over, and knows of somebody who has since: that is all there was to tell.
  const heard = copy.task === "lead" ? withCopy(placement, { ...copy, task: "copy" }) : placement;
  if (mark.home !== here) return { ...heard, supersededBy: mark };
  // The secret is on its way back here.
  if (copy.task === "lead") return heard;
  // This region was restored from a backup of before it got the secret back. No document will
  // come, so it starts a later epoch; the replica retains what only it has.
  const own = { home: here, grantedBy: here, copies: placement.copies };
  return withNewHome({ ...placement, supersededBy: mark }, own);
}

function answeredCopy({ placement, copy, sent: { mark } }: AnsweredCopy): RegionCopy {
  const isInSync = compareMarks(mark, placement) === 0;
  return {
    ...without(without(copy, "overwrites"), "overwrittenBy"),
    // Who leads now is one of those that have a copy, seen from here.
    task: copy.task === "lead" ? "copy" : copy.task,
    answered: mark,
    failure: undefined,
    behindSince: isInSync ? undefined : copy.behindSince,
  };
}

function withoutCopy(placement: Placement, { region }: RegionCopy): Placement {
  return { ...placement, copies: placement.copies.filter((copy) => copy.region !== region) };
}

function withCopy(placement: Placement, copy: RegionCopy): Placement {
  const isThere = placement.copies.some(({ region }) => region === copy.region);
  const copies = isThere
    ? placement.copies.map((each) => (each.region === copy.region ? copy : each))
    : [...placement.copies, copy];
  return { ...placement, copies };
}
