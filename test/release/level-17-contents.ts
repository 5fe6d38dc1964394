// What the fixture of 0.7.0 has: two regions with sites, a share, a folder with a leading slash, a
// finished rotation, and both forms of an environment's audit record. The standby has taken over,
// and the primary region has a batch that it never replicated.
import { until } from "../support/waiting.ts";
import type { Site } from "./level-16-contents.ts";
import { primaryRegion, replicaRegion } from "./observations.ts";

export const inStandby = { HOLDFAST_PROFILE: "standby" };

/** Returns what it then observed, with the token of a user who has one grant. */
export async function writeLevel17(site: Site): Promise<object> {
  const startStandby = () =>
    site.start("standby", ["init", "--region", replicaRegion, "--site", "dublin"]);
  const { token, primary } = await writePrimary(site, startStandby);
  await using _standby = await startStandby();
  await site.holdfast("region failover --yes", inStandby);
  await site.holdfast("set -e cafe/prod/ BANNER=on --yes", inStandby);
  const standby = await observeRegion(site, token, inStandby);
  return { token, primary, standby, reads: await observeReads(site) };
}

async function writePrimary(site: Site, startStandby: () => ReturnType<Site["start"]>) {
  const init = ["init", "--region", primaryRegion, "--site", "virginia", "--prefer-leader"];
  await using node = await site.start("node", init);
  await site.holdfast("login", node.environment());
  for (const line of [
    "set -e shared/ DOMAIN=example.com --yes",
    "env create cafe/prod/ --include shared/ --share --yes",
    "set -e cafe/prod/ KEY_ID=first-id KEY=first-key OLD_NAME=renamed --yes",
    "env create /legacy/prod/",
    "set -e /legacy/prod/ SESSION_KEY --generate --yes",
    "secret rotate /legacy/prod/SESSION_KEY --function random-value --every 1000",
    "access create user/dana",
    "access grant user/dana read cafe/prod/",
  ]) {
    await site.holdfast(line);
  }
  await until("it has rotated", async () =>
    /State: +succeeded/.test(await site.holdfast("rotation show /legacy/prod/SESSION_KEY")),
  );
  const token = String((await site.json("access token create user/dana"))["Token"]);
  {
    await using standby = await startStandby();
    const invitation = await site.holdfast("region invite --standby");
    await site.holdfast(`region join ${invitation.trim()} --yes`, standby.environment());
    const { HOLDFAST_TOKEN = "" } = node.environment();
    await site.holdfast("login --profile standby", { ...standby.environment(), HOLDFAST_TOKEN });
    await site.holdfast("login --profile default", node.environment());
  }
  await site.holdfast("set -e cafe/prod/ KEY_ID=second-id KEY=second-key NEW_NAME=renamed --yes");
  await site.holdfast("unset -e cafe/prod/ OLD_NAME --yes");
  await site.holdfast("backup create backup.hfb");
  // The second read of the same versions is the one that gets a compact record.
  await observeRegion(site, token);
  return { token, primary: await observeRegion(site, token) };
}

/** `token` is the user's. The administrator's profile provides the rest. */
export async function observeRegion(site: Site, token: string, profile = {}) {
  const read = (name: string, more: Readonly<Record<string, string>>) =>
    site.holdfast(`secret get ${name} --value-only`, more);
  const { Members } = await site.json("cluster members", profile);
  return {
    shared: await read("cafe/prod/", { ...profile, HOLDFAST_TOKEN: token }),
    rotated: await read("/legacy/prod/", profile),
    sites: (Members as readonly { Site: string }[]).map((each) => each.Site),
    grants: await site.json("access grants", profile),
  };
}

/** The records of one source, among which a search expands the compact ones. */
export async function observeReads(site: Site): Promise<unknown> {
  return await site.json("audit search node/audit --secret-name shared/DOMAIN");
}
