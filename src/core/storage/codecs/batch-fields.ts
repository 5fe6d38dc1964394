// One secret of a batch in log.proto. Its steps are commands, which command-codec.ts converts.
import { epochMs, type EpochMs } from "../../../base/ids.ts";
import type { BatchedSecret, Step } from "../../machine/change-secrets.ts";
import type { Command } from "../../machine/command.ts";
import { counterOf, type Fields, type internal } from "./internal-codec.ts";
import {
  definitionFrom,
  definitionTo,
  optionalText,
  targetFrom,
  targetTo,
  textOr,
} from "./message-fields.ts";

type Decoded = ReturnType<typeof internal.Envelope.decode>;

export function batchedTo(
  { steps, expectedChangedAt, ...rest }: BatchedSecret,
  commandTo: (command: Command) => Fields<"Envelope">,
): Fields<"BatchedSecret"> {
  const dates = steps.find((step) => step.kind === "backdate_secret");
  const accepted = steps.find((step) => step.kind === "accept_definition");
  return {
    ...rest,
    expectedChangedAtMs: expectedChangedAt,
    steps: steps
      .filter((step) => step.kind !== "backdate_secret" && step.kind !== "accept_definition")
      .map(commandTo),
    acceptDefinition: accepted && {
      target: targetTo(accepted),
      ...definitionTo(accepted.definition),
    },
    backdate: dates && {
      target: targetTo(dates),
      createdAtMs: dates.createdAt,
      changedAtMs: dates.changedAt,
      versions: dates.versions.map((each) => ({ ...each, createdAtMs: each.createdAt })),
    },
  };
}

export function batchedFrom(
  field: Fields<"BatchedSecret">,
  commandFrom: (message: Decoded) => Command,
): BatchedSecret {
  const steps = (field.steps ?? []).map((step) => commandFrom(step as Decoded) as Step);
  const { backdate, acceptDefinition: accepted } = field;
  if (backdate) {
    steps.push({
      kind: "backdate_secret",
      ...targetFrom(backdate.target),
      createdAt: dateFrom(backdate.createdAtMs),
      changedAt: dateFrom(backdate.changedAtMs),
      versions: (backdate.versions ?? []).map(({ versionId, createdAtMs }) => ({
        versionId: textOr(versionId),
        createdAt: dateFrom(createdAtMs) ?? epochMs(0),
      })),
    });
  }
  if (accepted) {
    const definition = definitionFrom(accepted);
    steps.push({ kind: "accept_definition", ...targetFrom(accepted.target), definition });
  }
  return {
    name: textOr(field.name),
    expectedArn: textOr(field.expectedArn),
    expectedVersionId: optionalText(field.expectedVersionId),
    expectedChangedAt: dateFrom(field.expectedChangedAtMs),
    steps,
  };
}

function dateFrom(ms: number | null | undefined): EpochMs | undefined {
  return ms === null || ms === undefined ? undefined : epochMs(counterOf(ms, "a date"));
}
