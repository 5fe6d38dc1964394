// Replication rules, and the regions whose requests this one accepts.
import SpaceBetween from "@cloudscape-design/components/space-between";
import type { ReactNode } from "react";
import type { ProtectionRule } from "../../generated/public-contract.ts";
import { hazard, type Hazard } from "../../contract/hazards.ts";
import { nameUsedKeys } from "../../contract/used-keys.ts";
import { parsePrefix } from "../../contract/name-prefix.ts";
import { findStoppedEnvironments } from "../../features/replication/shared/stopped-environments.ts";
import { call } from "../api.ts";
import { useCall } from "../ui/calls.ts";
import { can, useCan } from "../ui/can.ts";
import { ChangeButton } from "../ui/change-button.tsx";
import { pairsIn } from "../ui/form.tsx";
import { ListPanel } from "../ui/panels.tsx";
import { Loaded } from "../ui/states.tsx";
import { Time } from "../ui/time.tsx";

export function Protection(): ReactNode {
  const { data: linked } = useCall("ListRegions", {}, { enabled: useCan("ListRegions") === true });
  const regions = linked?.regions.map(({ region = "" }) => region) ?? [];
  return (
    <Loaded query={useCall("ListProtection", {})}>
      {({ rules, standsInFor }) => (
        <SpaceBetween size="l">
          <Rules rules={rules} regions={regions} />
          <ListPanel
            title="Stand-in"
            items={[...new Set([...regions, ...standsInFor])]}
            textOf={String}
            empty="No other region is linked."
            description="Applications that are configured for another region can use this one unchanged after a failover."
            columns={{
              Region: String,
              "Its requests and ARNs": (region) =>
                standsInFor.includes(region) ? "Accepted" : "Rejected",
              Actions: (region) => (
                <StandIn region={region} enabled={!standsInFor.includes(region)} />
              ),
            }}
          />
        </SpaceBetween>
      )}
    </Loaded>
  );
}

function StandIn({
  region,
  enabled,
}: {
  readonly region: string;
  readonly enabled: boolean;
}): ReactNode {
  const verb = enabled ? "Accept" : "Reject";
  return (
    <ChangeButton
      operation="SetStandIn"
      label={verb}
      title={`${verb} requests for ${region}`}
      variant="inline-link"
      request={() => ({ region, enabled })}
      findHazards={() => (enabled ? [] : findStandInHazards(region))}
      success="Saved the stand-in setting."
    >
      Requests that are signed for {region}, and its ARNs, are {verb.toLowerCase()}ed here from now
      on.
    </ChangeButton>
  );
}

function tagsOf({ tags }: ProtectionRule): string {
  return tags.map(({ key = "", value = "" }) => `${key}=${value}`).join(", ");
}

async function findStandInHazards(region: string): Promise<Hazard[]> {
  if (!(await can("ListKeys"))) return [];
  const keys = nameUsedKeys((await call("ListKeys", { limit: 1_000 })).keys);
  return keys === "" ? [] : [hazard("key_arns_in_use", { keys, region })];
}

function Rules({
  rules,
  regions,
}: {
  readonly rules: readonly ProtectionRule[];
  readonly regions: readonly string[];
}): ReactNode {
  const choices = regions.map((value) => ({ value, label: value }));
  const add = (
    <ChangeButton
      operation="ProtectRegion"
      label="Add rule"
      success="Added the rule. Replication continues in the background."
      fields={{
        to: { label: "Replicate to", ...(choices.length > 0 && { choices }) },
        prefix: { label: "Folder", placeholder: "prod/", optional: true },
        tags: {
          label: "Tags",
          description: "One key=value on each line. A secret must have all.",
          kind: "pairs",
          optional: true,
        },
      }}
      request={({ to, prefix, tags }) => ({ to, prefix: parsePrefix(prefix), tags: pairsIn(tags) })}
    >
      Matching secrets, present and future, get a replica. This region's principals, policies and
      credentials are shared with the other region, which must follow them first.
    </ChangeButton>
  );
  return (
    <ListPanel
      title="Rules"
      actions={add}
      items={rules}
      textOf={(rule) => [rule.to, rule.prefix, tagsOf(rule)].join(" ")}
      empty="There are no rules. Only secrets with a replica survive the loss of this region."
      columns={{
        "Replicated to": ({ to }) => to,
        "Name prefix": ({ prefix = "" }) => prefix || "Any",
        Tags: (rule) => tagsOf(rule) || "Any",
        Added: ({ createdAt }) => <Time at={createdAt} />,
        Actions: ({ to = "", prefix, tags }) => (
          <ChangeButton
            operation="UnprotectRegion"
            label="Remove"
            title={`Remove this rule for ${to}`}
            variant="inline-link"
            phrase={to}
            request={() => ({ to, prefix, tags })}
            findHazards={() =>
              call("PlanUnprotectRegion", { to, prefix, tags }).then(
                (plan) => findStoppedEnvironments(to, plan),
                // No failure of the plan may prevent the removal.
                () => [],
              )
            }
            success="Removed the rule."
          >
            The replicas in {to} that only this rule asks for are deleted.
          </ChangeButton>
        ),
      }}
    />
  );
}
