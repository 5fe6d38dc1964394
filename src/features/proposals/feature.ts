// Reviewed changes: one stored batch, which another person's approval applies. See DESIGN.md.
import { defineFeature, type NodeParts } from "../../core/feature/feature.ts";
import { environments } from "../environments/feature.ts";
import { proposalEvents } from "./events.ts";
import { proposalHandlers } from "./handlers.ts";
import { leaversProposals } from "./leavers-proposals.ts";
import { proposalRequirements } from "./requirements.ts";
import { startProposalSweep } from "./sweep.ts";
import { proposalTables } from "./tables.ts";

interface Node extends NodeParts {
  readonly consoleSettings: { readonly enabled: boolean; readonly url: string };
}

export const proposals = defineFeature({
  name: "proposals",
  dependents: {},
  needs: [environments],
  calls: ["environments"],
  requirements: proposalRequirements,
  tables: proposalTables,
  start(node: Node) {
    const { enabled, url } = node.consoleSettings;
    const sweep = startProposalSweep(node);
    return {
      handlers: proposalHandlers(enabled ? url : undefined),
      hooks: { conditions: [proposalEvents], holdings: [leaversProposals] },
      close: () => sweep.close(),
    };
  },
});
