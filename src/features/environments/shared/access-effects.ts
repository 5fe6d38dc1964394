// Words what a change of a definition does to tokens, syncs and shares.
import { commandLine, quotedCommand } from "../../../contract/commands/remedy.ts";
import { hazard, type Hazard } from "../../../contract/hazards.ts";
import type { AffectedEnvironment } from "./affected-environments.ts";
import { formatCount, formatList, type Finding } from "./effect-findings.ts";
import { unshareCommand } from "./shares.ts";

type Place = Pick<Hazard, "isProtected"> & { readonly environment: string };

export function* findAccessHazards(affected: AffectedEnvironment, place: Place): Generator<Hazard> {
  const { home: environment, endedTokens, endedSyncs, otherEndedTokens = 0 } = affected;
  const ended = [
    ...endedTokens.map((name) => `the service token ${name}`),
    ...endedSyncs.map((name) => `the sync ${name}`),
    ...(otherEndedTokens > 0 ? [`${formatCount(otherEndedTokens, "service token")} or sync`] : []),
  ];
  const steps = [
    ...endedTokens.map((name) => commandLine("token revoke", name, { environment })),
    ...endedSyncs.map((name) => commandLine("sync delete", name, { environment })),
  ];
  if (ended.length > 0) {
    const first = steps.length > 0 ? `run "${steps.join(" && ")}"` : "ask an owner to remove them";
    yield hazard("environment_in_use", { ...place, ended: formatList(ended), first });
  }
  if (affected.leftovers.some(({ hasEarlierTokens }) => hasEarlierTokens)) {
    const listing = quotedCommand("token list", { environment });
    yield hazard("earlier_token_inherited", { ...place, listing });
  }
  for (const { folder, source } of affected.openingShares) {
    // A share of exactly this folder was made for it in advance.
    if (folder === undefined || source === undefined || source === environment) continue;
    const ending = unshareCommand({ folder, source });
    yield hazard("opened_by_share", { ...place, folder, source, ending });
  }
}

export function* describeAccess(affected: AffectedEnvironment): Generator<Finding> {
  for (const { folder, source } of affected.endedShares) {
    yield { kind: "change", text: `the share of ${source} with the readers of ${folder} ends` };
  }
  for (const { folder, source } of affected.unusedShares) {
    if (folder === undefined || source === undefined) continue;
    const text = `${source} stays shared with the readers of ${folder}, where no environment will need it; to end that, run "${unshareCommand({ folder, source })}"`;
    yield { kind: "warning", text };
  }
  for (const command of affected.toCreateAgain) {
    yield { kind: "warning", text: `to create again what ended with it, run "${command}"` };
  }
  if (affected.needsOwner) {
    yield { kind: "warning", text: "an owner must create its service tokens and syncs again" };
  }
}
