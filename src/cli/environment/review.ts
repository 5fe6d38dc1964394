// A proposal as its reviewer sees it. As in `diff`, secret values need --show-values.
import { jsonIfAny } from "../../base/json-object.ts";
import { oneLine } from "../../base/terminal.ts";
import { quotedCommand } from "../../contract/commands/remedy.ts";
import { definitionName } from "../../contract/environment-definition.ts";
import {
  describeOwnValues,
  reviewedRows,
  visibleValue,
} from "../../features/proposals/shared/reviewed-changes.ts";
import type { Content } from "../../features/environments/shared/variables.ts";
import { looksLikeSetting } from "../../contract/obvious-settings.ts";
import type {
  GetProposalResponse,
  Proposal,
  ReviewedChange,
} from "../../generated/public-contract.ts";
import { isoDate, reply, type Output } from "../core/output.ts";
import { effectLines, effectRows } from "../../features/environments/shared/effect.ts";
import { findHazards } from "../../features/environments/shared/effect-hazards.ts";
import { effectJson } from "../changes/effect.ts";

interface Choices {
  readonly showValues?: true;
}

export function reviewOf(
  response: GetProposalResponse,
  choices: Choices,
): Output & { readonly text: string } {
  const { proposal = { changes: [] }, review, obstacle, effect } = response;
  const { proposalId = "", folder = "" } = proposal;
  // A closed proposal has no review, but still names its secrets.
  const changes: readonly ReviewedChange[] =
    review.length > 0 ? review : proposal.changes.map((each) => ({ ...each, notes: [] }));
  const shown = changes.map((change) => shownChange(proposal, change, choices));
  const lines = [...headOf(response), "", ...shown.flatMap((each) => each.lines)];
  const own = proposal.isOwn ? describeOwnValues(folder, review) : undefined;
  if (own !== undefined) lines.push("", own);
  const rows = effect ? effectRows(effect, { own: [folder], reviewed: changes }) : [];
  if (rows.length > 0) lines.push("", ...effectLines(rows));
  for (const { message } of findHazards(effect)) lines.push(`Hazard: ${message}`);
  if (shown.some(({ isMasked }) => isMasked)) {
    const command = quotedCommand("proposal show", proposalId, { showValues: true });
    lines.push("", `To see the masked values, run ${command}.`);
  }
  if (obstacle !== undefined) lines.push("", `It cannot be approved now: ${obstacle}`);
  const json = {
    ...reply("Proposal", proposal).json,
    Review: shown.map((each) => each.json),
    Environments: response.environments,
    HiddenEnvironments: response.hiddenEnvironments,
    Obstacle: obstacle,
    ...effectJson(effect),
  };
  return { json, text: lines.map(oneLine).join("\n") };
}

function headOf({
  proposal = { changes: [] },
  environments,
  hiddenEnvironments: hidden = 0,
}: GetProposalResponse): string[] {
  const { status, decider, decisionReason, createdDate = 0, expiryDate = 0 } = proposal;
  const outcome = [status, decider && ` by ${decider}`, decisionReason && `: ${decisionReason}`];
  return Object.entries({
    Proposal: `${proposal.proposalId} for ${proposal.folder}`,
    Status: status === "pending" ? `pending until ${isoDate(expiryDate)}` : outcome.join(""),
    Proposer: `${proposal.proposer}, at ${isoDate(createdDate)}`,
    Reason: proposal.reason,
    Reaches: environments.concat(hidden > 0 ? `${hidden} that you may not see` : []).join(", "),
    Link: proposal.link,
  }).flatMap(([label, text]) => (text ? `${label}:`.padEnd(10) + text : []));
}

interface Shown {
  readonly lines: readonly string[];
  readonly json: object;
  readonly isMasked: boolean;
}

function shownChange(
  { folder = "", isOwn }: Proposal,
  change: ReviewedChange,
  { showValues }: Choices,
): Shown {
  const isDefinition = change.name === definitionName(folder);
  const spelled = (value: Content): string =>
    isDefinition ? JSON.stringify(jsonIfAny(String(value)) ?? value) : visibleValue(value);
  const rows = reviewedRows(folder, change).map(({ name, origin, action, before, after }) => {
    const isSecret = (value: Content | undefined): boolean =>
      value !== undefined &&
      (origin !== undefined || typeof value !== "string" || !looksLikeSetting(name, value));
    const isMasked = !showValues && !isDefinition && [before, after].some(isSecret);
    const isKept = action !== "delete" && after === undefined;
    const values = Object.entries({ [isKept ? "=" : "-"]: before, "+": after }).flatMap(
      ([sign, value]) =>
        value === undefined ? [] : `  ${sign} ${isMasked ? "*****" : spelled(value)}`,
    );
    const [Before, After] = (isMasked ? [] : [before, after]).map((value) =>
      value instanceof Uint8Array ? Buffer.from(value).toString("base64") : value,
    );
    const where = origin === undefined ? "" : `  in ${visibleValue(origin).slice(1, -1)}`;
    const json = { Name: name, Origin: origin, Action: action, Before, After };
    return { lines: [`${action.padEnd(7)}  ${name}${where}`, ...values], json, isMasked };
  });
  const { name: Name, isWithheld: IsWithheld = false, notes } = change;
  const Notes = notes.map(({ kind, text }) => ({ Kind: kind, Text: text }));
  return {
    lines: [
      ...rows.flatMap(({ lines }) => lines),
      ...(IsWithheld && !isOwn ? ["  You may not read its values."] : []),
      ...notes.map(({ text, isWarning }) => `  ${isWarning ? "Warning" : "Note"}: ${text}`),
    ],
    json: { Name, IsWithheld, Variables: rows.map(({ json }) => json), Notes },
    isMasked: rows.some(({ isMasked }) => isMasked),
  };
}
