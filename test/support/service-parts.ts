// What services in tests are given besides the node that they serve on.
import { randomUUID } from "node:crypto";
import { refuseCall } from "../../src/contract/errors/errors.ts";
import { builtInFunctionNames } from "../../src/features/rotation/function-at.ts";
import type { SecretLimits } from "../../src/core/secrets/secret.ts";
import { AccessNotes } from "../../src/core/services/notes/access-notes.ts";
import { accessOn } from "../../src/core/services/authorization/authorization.ts";
import type { ServiceDeps } from "../../src/core/services/deps.ts";
import { withReadingAdministrator } from "./reading-administrator.ts";
import { ToldTrail } from "./told-trail.ts";
import { CallCounts } from "../../src/core/services/notes/call-counts.ts";
import type { ServicesWithUsage } from "../../src/core/services/notes/access-report.ts";
import { extend, extensionsOf } from "../../src/core/feature/feature.ts";
import { features } from "../../src/node/features.ts";
import { NodeReads } from "../../src/features/environments/cached-reads.ts";
import { createEnvironmentHooks } from "../../src/features/environments/feature.ts";
import { statelessHooks } from "./stateless-hooks.ts";

type Own = "group" | "membership" | "keys" | "clock" | "entropy" | "identity";

export interface ServedNode extends Pick<ServiceDeps, Own> {
  readonly nodeId?: string;
}

export interface ServedParts extends ServicesWithUsage {
  readonly trail: ToldTrail;
  readonly environmentReads: NodeReads;
}

const usualLimits = { versions: 100, labels: 20, tags: 50 } as const;

/** The administrator may read values. */
export function servicePartsOf(
  { nodeId = "n1", ...own }: ServedNode,
  secret: SecretLimits = usualLimits,
): ServedParts {
  const { group, clock, entropy, identity } = own;
  const view = () => withReadingAdministrator(group.view);
  const environmentReads = new NodeReads(clock);
  const extensions = extensionsOf(features);
  extend(extensions, { ...statelessHooks, environments: createEnvironmentHooks(environmentReads) });
  return {
    ...own,
    sendToMember: () => Promise.reject(refuseCall("timed_out", {})),
    accessNotes: new AccessNotes(clock),
    callCounts: new CallCounts(clock, () => `${nodeId}/${randomUUID()}`),
    extensions,
    environmentReads,
    trail: new ToldTrail(),
    ownCa: () => "",
    functionRules: { builtIn: builtInFunctionNames, plainOnLoopback: true, hosts: undefined },
    ...accessOn({ view, region: identity.region, nodeId, clock, entropy }),
    limits: { secret, secretsPerRegion: 1_000 },
  };
}
