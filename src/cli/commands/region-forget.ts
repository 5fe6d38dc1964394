// `holdfast region forget`: ends the trust in a region that is lost permanently, or was stolen.
import type { Command } from "commander";
import { iamName } from "../../base/arn.ts";
import { printErr } from "../../base/terminal.ts";
import type { HoldfastClient } from "../../client/client.ts";
import type { ForgetRegionResponse } from "../../generated/public-contract.ts";
import { command } from "../core/command.ts";
import { clientOptionsOf, connect } from "../core/connection.ts";
import { confirm, planOptions, type PlanOptions } from "../core/input.ts";
import { printWarning, reply, type Output } from "../core/output.ts";
import { failOverFromStolen, regionTimeout } from "./region-failover.ts";
import { unlinkedFollowers } from "../../features/replication/shared/region-moves.ts";
import { quotedCommand } from "../../contract/commands/remedy.ts";
import { listUsedKeys } from "./used-keys.ts";

export const forgetCommand = command(
  "region forget",
  "stop trusting a region that is lost permanently, or was stolen",
  "eu-west-1 --dry-run",
  "us-east-1 --stolen",
)
  .details(
    "While this region stands in for the other, it keeps serving that one's applications. With --stolen it first " +
      "fails over, and gives you a new token if yours is from an admin.env file.",
  )
  .argument("<region>", "the lost region")
  .option("--stolen", "its keys are known to someone else")
  .addOptions(planOptions)
  .call(async (client, region: string, options: PlanOptions & { stolen?: true }, self: Command) => {
    const { dryRun, stolen } = options;
    const plan = await client.forgetRegion({ region, stolen, dryRun: true });
    const keys = await listUsedKeys(client);
    if (keys !== "") {
      printWarning(
        `Applications use ${keys}. A version that only ${region} has is lost with it.`,
        self,
      );
    }
    if (dryRun === true) return outputOf(region, plan, options);
    const isKept = stolen ?? plan.standsIn;
    await confirm(
      options,
      region,
      `${region} will ${isKept ? "no longer be trusted" : "be forgotten, with all its replicas"}.`,
    );
    if (stolen === undefined) {
      return outputOf(region, await client.forgetRegion({ region }), options);
    }
    return forgetStolen(client, { region, plan }, self);
  }, regionTimeout);

async function forgetStolen(
  client: HoldfastClient,
  { region, plan }: { readonly region: string; readonly plan: ForgetRegionResponse },
  self: Command,
): Promise<Output> {
  const failover = await failOverFromStolen(client, region);
  const untold = unlinkedFollowers(await client.listRegions({}));
  const { credential = "", arn = "" } = await client.whoAmI({});
  const description = `replaces admin.env after the theft of ${region}`;
  const { token } = plan.disabled.includes(credential)
    ? await client.createToken({ principal: `user/${iamName(arn)}`, description })
    : {};
  const notice =
    token === undefined
      ? ""
      : `Your token is disabled. Use this one from now on:\n  export HOLDFAST_TOKEN=${token}\n`;
  using renewed = await connect({
    ...clientOptionsOf(self),
    ...regionTimeout,
    ...(token && { token }),
  });
  const message = await renewed.forgetRegion({ region, stolen: true }).catch((error: unknown) => {
    // The request may have taken effect.
    printErr(notice.replace("is disabled", "may be disabled"));
    throw error;
  });
  const output = outputOf(region, message, { stolen: true });
  const problems = untold.map(
    (each) =>
      `Problem: ${each} is not linked to this region, so it still trusts ${region} and the disabled credentials. Link the two now: run ${quotedCommand("region invite")} here, and ${quotedCommand("region join")} there.\n`,
  );
  return {
    json: { ...output.json, Token: token, NotTold: untold },
    text: `${failover?.text ?? ""}${output.text ?? ""}\n${problems.join("")}${notice}`,
    isFailure: failover?.isFailure === true || untold.length > 0,
  };
}

function outputOf(
  region: string,
  message: ForgetRegionResponse,
  { dryRun, stolen }: PlanOptions & { readonly stolen?: true },
): Output {
  const { secrets = 0, standsIn = false, disabled } = message;
  if (message.isRetired === true) {
    const text = `${region} is retired, and clients can still use its name. To free the name, run ${quotedCommand("region stand-in disable", region)}, and forget it again.`;
    return reply("ForgetRegionResponse", message, text);
  }
  const [is, had] = dryRun === true ? ["would be", "have"] : ["is", "had"];
  const lines = [
    ...(standsIn || stolen
      ? [
          `${region} ${is} no longer trusted. Secrets that go there again once it returns as a new cluster: ${secrets}`,
          `Role sessions that ${region} issued no longer work here; applications must get new ones.`,
        ]
      : [
          `${region} ${is} forgotten. Secrets that ${had} a replica there: ${secrets}`,
          `Forgetting ${region} also ends the protection rules for it.`,
        ]),
    standsIn &&
      `This region goes on standing in for it. ${quotedCommand("region status")} says how to link it again, or to replace it.`,
    disabled.length > 0 &&
      `Credentials from admin.env files that ${dryRun ? "would be" : "are"} disabled: ${disabled.join(", ")}`,
    stolen &&
      `${quotedCommand("cluster exposed")} lists the access keys and values that ${region} had. Replace the keys first: they still work.`,
  ];
  return reply("ForgetRegionResponse", message, lines.filter(Boolean).join("\n"));
}
