// The `rotation` section of a node's configuration: which rotation functions elsewhere may be
// called. All nodes of a region should say the same: the leader is the one that counts.
import { z } from "zod";
import { builtInFunctionNames } from "../../rotation/function-at.ts";
import type { FunctionRules } from "../../services/function-address.ts";

export const rotationSection = z.strictObject({
  plainOnLoopback: z
    .boolean()
    .default(false)
    .describe("Allow functions on the node's own machine, also without TLS. For development."),
  functionHosts: z
    .array(
      z.string().regex(/^(?:\*\.)?[a-z0-9:](?:[a-z0-9.:-]*[a-z0-9])?$/, {
        error: "must be a host name without a port, or *.example.com for all below one",
      }),
    )
    .optional()
    .describe(
      "Allowed hosts, exact or as `*.example.com`. If unset, any host that is not local or link-local.",
    ),
});

export function functionRules(settings: z.infer<typeof rotationSection>): FunctionRules {
  const { plainOnLoopback, functionHosts: hosts } = settings;
  return { builtIn: builtInFunctionNames, plainOnLoopback, hosts };
}
