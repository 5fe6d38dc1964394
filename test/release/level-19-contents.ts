// What the fixture of 0.9.0 has: two regions that answer for a third, which was lost, a service
// token that trusts a workload, a sync to GitHub, a history with an inherited change, a key that
// the standby has disabled, and an event that a webhook has yet to send.
import { generateKeyPairSync } from "node:crypto";
import { rmSync } from "node:fs";
import { join } from "node:path";
import { SignJWT } from "jose";
import { GitHubStandIn } from "../features/syncs/stand-ins/github.ts";
import { serve, type Request } from "../features/syncs/stand-ins/stand-in.ts";
import { loopbackCertificate, type TestCertificate } from "../support/test-certificates.ts";
import { until } from "../support/waiting.ts";
import type { Site } from "./level-16-contents.ts";
import { inStandby } from "./level-17-contents.ts";

export interface Level19 {
  /** The token of a job that the service token `deploy` trusts. */
  readonly job: string;
  /** An ARN with the name of the lost region. */
  readonly lostArn: string;
  readonly destination: Destination;
}

interface Destination {
  readonly certificate: TestCertificate;
  /** Replaying these gives a new stand-in the secrets and the ledger of the original. */
  readonly writes: readonly (Omit<Request, "url"> & { readonly url: string })[];
}

type Variables = Readonly<Record<string, string>>;

const [host, port] = ["127.0.216.3", 7443];
const issuer = `https://${host}`;
const subject = "repo:acme@12/shop@34:ref:refs/heads/main";

/** Returns what it then observed, with what a test needs to go on from there. */
export async function writeLevel19(site: Site, ageDays: number): Promise<object> {
  const { lostArn, adminToken } = await linkFirstRegion(site);
  rmSync(join(site.project().folder, "lost"), { recursive: true });
  await (await site.start("standby"))[Symbol.asyncDispose]();
  for (const place of ["node", "standby"] as const) {
    site.configure(place, { outbound: { syncHosts: [host] } });
  }
  await using node = await site.start("node");
  await site.holdfast("login", { ...node.environment(), HOLDFAST_TOKEN: adminToken });
  await site.holdfast("region failover --yes");
  await site.holdfast("region forget ap-south-1 --yes");
  await using standby = await site.start("standby");
  await link(site, {}, standby.environment());
  await site.holdfast("login --profile standby", {
    ...standby.environment(),
    HOLDFAST_TOKEN: adminToken,
  });
  await site.holdfast("login --profile default", {
    ...node.environment(),
    HOLDFAST_TOKEN: adminToken,
  });

  await writeHistory(site);
  await site.holdfast(`webhook create deploys -e shop/prod/ --url https://${host}/hook`);
  const job = await writeTrust(site, ageDays);
  const destination = await writeSync(site);
  await site.holdfast("key create --alias alias/leaked");
  await untilInStandby(site, "key show alias/leaked", /Enabled/);
  await site.holdfast("key disable alias/leaked --yes", inStandby);
  await until("the primary region has disabled the key", async () =>
    (await site.holdfast("key show alias/leaked")).includes("Disabled"),
  );
  await untilInStandby(site, "sync list", /actions/);

  const stored = { job, lostArn, destination };
  const [shared, regional] = [await observeLevel19(site, stored), await observeHistory(site)];
  await site.holdfast("backup create backup.hfb");
  return { ...stored, shared, regional };
}

/** The primary region begins as the standby of another, which never starts again. */
async function linkFirstRegion(site: Site) {
  await using node = await site.start("node");
  await using lost = await site.start("lost");
  const there = lost.environment();
  await site.holdfast("set -e shop/shared/ MAIL_KEY=first --yes", there);
  const { ARN } = await site.json("secret show shop/shared/MAIL_KEY", there);
  await link(site, there, node.environment());
  return { lostArn: String(ARN), adminToken: there["HOLDFAST_TOKEN"] ?? "" };
}

async function link(site: Site, primary: Variables, standby: Variables): Promise<void> {
  const invitation = await site.holdfast("region invite --standby", primary);
  await site.holdfast(`region join ${invitation.trim()} --yes`, standby);
}

function untilInStandby(site: Site, line: string, expected: RegExp): Promise<unknown> {
  return until(`the standby shows ${expected}`, async () =>
    expected.test(await site.holdfast(line, inStandby).catch(String)),
  );
}

async function writeHistory(site: Site): Promise<void> {
  await site.holdfast("env create shop/prod/ --include shop/shared/ --share --yes");
  await site.holdfast("set -e shop/prod/ PORT=3000 --yes");
  await site.holdfast("set -e shop/shared/ MAIL_KEY=second --yes");
}

async function writeTrust(site: Site, ageDays: number): Promise<string> {
  const { publicKey, privateKey } = generateKeyPairSync("ec", { namedCurve: "P-256" });
  site.write("input", JSON.stringify({ keys: [publicKey.export({ format: "jwk" })] }));
  await site.holdfast(
    `access provider put ci --issuer ${issuer} --audience holdfast --keys input --for-owners`,
  );
  await site.holdfast(`token create deploy -e shop/prod/ --provider ci --subject ${subject}`);
  const now = Date.now() - ageDays * 86_400_000;
  return new SignJWT({ iss: issuer, aud: "holdfast", sub: subject })
    .setProtectedHeader({ alg: "ES256" })
    .setIssuedAt(new Date(now))
    .setExpirationTime(new Date(now + 3_600_000))
    .sign(privateKey);
}

async function writeSync(site: Site): Promise<Destination> {
  const certificate = await loopbackCertificate([{ type: "ip", value: host }]);
  await using served = await serveGitHub({ certificate, writes: [] });
  site.write("github.pem", certificate.cert);
  await site.holdfast(`sync allow github:acme --url ${served.url} --trust github.pem`);
  const { destination, credential } = served.github;
  await site.holdfast(
    `sync create actions -e shop/prod/ --to ${destination} --url ${served.url} --credential-file - --yes`,
    {},
    credential,
  );
  const writes = served.requests
    .filter(({ method }) => method !== "GET")
    .map(({ method, headers, body, url }) => ({ method, headers, body, url: url.href }));
  return { certificate, writes };
}

/** The stand-in's clock stands still, so that a replayed write has the date of the original. */
export async function serveGitHub({ certificate, writes }: Destination) {
  const github = new GitHubStandIn(() => Date.UTC(2025, 0));
  for (const each of writes) github.respond({ ...each, url: new URL(each.url) });
  return Object.assign(await serve(github, undefined, { host, port, certificate }), { github });
}

/** What both regions and the backup have. The administrator's profile provides the address. */
export async function observeLevel19(site: Site, { job, lostArn }: Level19, profile = {}) {
  const asJob = { ...profile, HOLDFAST_TOKEN: job };
  const { Syncs } = await site.json("sync list", profile);
  return {
    deployed: await site.holdfast("get MAIL_KEY -e shop/prod/", asJob),
    byLostArn: await site.holdfast(`secret get ${lostArn} --value-only`, profile),
    syncs: (Syncs as { Name: string; Destination: string }[]).map(
      ({ Name, Destination }) => `${Name} to ${Destination}`,
    ),
    isKeyDisabled: (await site.holdfast("key show alias/leaked", profile)).includes("Disabled"),
  };
}

export async function observeHistory(site: Site) {
  return {
    history: await site.json("history -e shop/prod/"),
    environments: await site.json("env list"),
  };
}
