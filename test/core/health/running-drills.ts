// The drills of processes, key files and configuration. Each starts where the last one ended.
import assert from "node:assert/strict";
import { copyFileSync, cpSync, existsSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { ConfigurationFile } from "../../../src/node/config/config.ts";
import { from } from "../../features/replication/protected-fleet.ts";
import { createUnsealKeyFile } from "../../support/key-file.ts";
import { loopbackCertificate } from "../../support/test-certificates.ts";
import type { Drill } from "./drill.ts";
import { leaseDrill } from "./lease-drill.ts";
import type { RunningNode, RunningSite } from "./running-site.ts";

type Side = "america" | "europe";
type Step = (site: RunningSite) => Promise<void>;

function restart(side: Side, ...flags: readonly string[]): Step {
  return (site) => site[side].restart(flags);
}

function configure(side: Side, settings: Partial<ConfigurationFile>): Step {
  return (site) => site[side].restart([], settings);
}

function backUp(side: Side): Step {
  return (site) => site[side].restart(["--backup-to", join(site.folder, `backups-${side}`)]);
}

let keys = 0;
const newKey = ({ dataDir }: RunningNode): string => `${dataDir}-${keys}.key`;
const ownKey = ({ dataDir }: RunningNode): string => join(dataDir, "unseal.key");
const configOf = ({ dataDir }: RunningNode): string => join(dataDir, "config.json");

export function rekey(side: Side): Step {
  return async (site) => {
    const region = site[side];
    keys += 1;
    createUnsealKeyFile(newKey(region));
    const files = ["--key-file", newKey(region), "--file", ownKey(region)];
    await site.holdfast(from, ["rekey", "--data-dir", region.dataDir, ...files, "--yes"]);
  };
}

/** The restart shows that the node does unseal itself. */
export function copyKey(side: Side): Step {
  return async (site) => {
    copyFileSync(newKey(site[side]), ownKey(site[side]));
    await site[side].restart();
  };
}

const inProduction = { HOLDFAST_DEV: "0" };
const staysSealed = /would stay sealed.* Copy the current unseal key to \S+\/unseal\.key/;
const sso = { console: { sso: [{ provider: "okta" }] } };
const consoleUrl = "https://secrets.test";
const limits = { limits: { requestsPerSecond: { getSecretValue: 20_000 } } };

/** An operator's own certificate, which also covers the node's address. */
async function certify(site: RunningSite, ...names: readonly string[]): Promise<void> {
  const { host, dataDir } = site.europe;
  const { cert, key } = await loopbackCertificate([
    { type: "ip", value: host },
    ...names.map((value) => ({ type: "dns", value }) as const),
  ]);
  writeFileSync(`${dataDir}.crt`, cert);
  writeFileSync(`${dataDir}.key`, key, { mode: 0o600 });
  await site.europe.restart(["--tls-cert", `${dataDir}.crt`, "--tls-key", `${dataDir}.key`]);
}

export const runningDrills: readonly Drill<RunningSite>[] = [
  {
    check: "client/connection",
    when: "a stopped node",
    cause: ({ america }) => america.stop(),
    prints: /^error: .* Check that a node is running/,
    remedy: restart("america"),
  },
  {
    check: "client/credentials",
    when: "a token of another region",
    cause: (site) => (site.token = site.europe.environment["HOLDFAST_TOKEN"]),
    prints: /^error: .* Set HOLDFAST_TOKEN to a valid access token/,
    remedy: (site) => (site.token = undefined),
  },
  {
    check: "client/environments",
    when: "a reference to a missing variable",
    cause: async (site) => {
      using client = site.client();
      await site.holdfast(from, ["env", "create", "broken/"]);
      await client.createSecret({ name: "broken/URL", secretString: "{{holdfast:./GONE}}" });
    },
    prints: /^error: broken\/ cannot be read in this region: broken\/URL does not resolve/,
    remedy: async (site, follow) => {
      await assert.rejects(follow("secret get"), /GONE/);
      await site.holdfast(from, ["set", "-e", "broken/", "GONE=back"]);
    },
  },
  {
    check: "client/shares",
    when: "a share that no environment needs",
    cause: (site) => site.holdfast(from, ["access", "grant", "readers/idle/", "read", "unused/"]),
    prints:
      /^warning: The share of unused\/ with the readers of idle\/ is needed by no environment/,
    remedy: (_site, follow) => follow("access revoke"),
  },
  {
    check: "node/node",
    when: "a sealed node",
    cause: (site) => site.holdfast(from, ["seal", "--data-dir", site.america.dataDir]),
    prints: /^error: The node is sealed/,
    remedy: (_site, follow) => follow("unseal --config"),
  },
  {
    check: "status/seal",
    when: "a sealed member",
    cause: (site) => site.holdfast(from, ["seal", "--data-dir", site.america.dataDir]),
    prints: /^error: us-east-1-n1 is sealed.* on its machine/,
    remedy: ({ america }, follow) => follow("unseal", {}, "--data-dir", america.dataDir),
  },
  {
    check: "node/node",
    when: "a key file that a rekey replaced",
    cause: rekey("america"),
    prints: staysSealed,
    remedy: copyKey("america"),
  },
  {
    check: "leader/ca-rotation",
    when: "a CA rotation that was only prepared",
    cause: (site) => site.holdfast(from, ["cluster", "rotate-ca", "prepare"]),
    prints: /^warning: The CA rotation has been prepared since .* rotate-ca switch/,
    remedy: (_site, follow) => follow("cluster rotate-ca abort"),
  },
  {
    check: "leader/unsealing",
    when: "a key file that a rekey replaced",
    cause: rekey("america"),
    prints: staysSealed,
    remedy: copyKey("america"),
  },
  {
    check: "readiness/target_failing",
    when: "a node of the other region that would stay sealed",
    cause: rekey("europe"),
    prints: staysSealed,
    remedy: copyKey("europe"),
  },
  {
    check: "leader/rotations",
    when: "a failed rotation",
    cause: async (site) => {
      using client = site.client();
      await client.registerRotationFunction({ name: "own", builtin: "postgres-single-user" });
      await client.createSecret({ name: "db", secretString: '{"engine":"postgres"}' });
      await site.holdfast(from, "secret rotate db --function own --every 30".split(" "));
    },
    prints: /^error: The rotation of db failed\. .* Fix the cause/,
    remedy: async (site, follow) => {
      using client = site.client();
      await client.registerRotationFunction({
        name: "own",
        builtin: "random-value",
      });
      await follow("rotation");
    },
  },
  leaseDrill,
  {
    check: "leader/webhooks",
    when: "a receiver that fails",
    cause: async (site) => {
      using client = site.client();
      site.receiver.respond = () => 503;
      await client.createWebhook({ name: "ops", url: site.receiver.url });
      await client.createSecret({ name: "announced", secretString: "one" });
    },
    prints: /^warning: The webhook ops cannot deliver.*503.* Fix the cause/,
    remedy: async ({ receiver }, follow) => {
      receiver.respond = () => 204;
      await follow("webhook test");
    },
  },
  {
    check: "leader/replication",
    when: "a region that is down",
    cause: ({ europe }) => europe.stop(),
    prints: /^error: Replication to eu-west-1 fails.* start eu-west-1/,
    remedy: restart("europe"),
  },
  {
    check: "readiness/unreachable",
    when: "a region that is down",
    cause: ({ europe }) => europe.stop(),
    prints: /in eu-west-1: start and unseal its nodes/,
    remedy: restart("europe"),
  },
  {
    check: "readiness/backups_missing",
    when: "a schedule that only this region has",
    cause: backUp("america"),
    prints: /in eu-west-1: restart every node with --backup-to/,
    remedy: backUp("europe"),
  },
  {
    check: "status/backups",
    when: "a missing schedule",
    cause: ({ america }) => america.restart([], { backup: undefined }, inProduction),
    prints: /^error: No backups are scheduled\. Restart every node with --backup-to/,
    remedy: backUp("america"),
  },
  {
    check: "leader/key-storage",
    when: "a key in the data directory",
    cause: ({ america }) => america.restart([], undefined, inProduction),
    prints: /^error: .*because it has \S+unseal\.key and \S+admin\.env/,
    remedy: async (site, follow) => {
      const keys = join(site.folder, "keys");
      await follow("cluster move-keys", {}, "--to", keys);
      assert.ok(!existsSync(ownKey(site.america)));
      // The site and the later drills look for these files in the data directory.
      cpSync(keys, site.america.dataDir, { recursive: true });
      await site.america.restart(["--key-file", ownKey(site.america)]);
    },
  },
  {
    check: "readiness/sso_missing",
    when: "a provider that only this region offers",
    cause: configure("america", sso),
    prints: /^ {2}okta$[^]*in eu-west-1: restart every node with PROVIDER in console\.sso/m,
    remedy: configure("europe", sso),
  },
  {
    check: "readiness/limit_lower",
    when: "a rate that was raised only here",
    cause: configure("america", limits),
    prints: /^ {2}limits.requestsPerSecond.getSecretValue: 20000$[^]*with these limits/m,
    remedy: configure("europe", limits),
  },
  {
    check: "readiness/outbound_host_missing",
    when: "an allow-list that only the other region has",
    cause: configure("europe", { rotation: { functionHosts: ["localhost"] } }),
    prints:
      /^ {2}\* in webhookHosts$[^]*the same outbound and rotation\.functionHosts as us-east-1/m,
    remedy: configure("europe", { rotation: {} }),
  },
  {
    check: "readiness/no_shared_host_name",
    when: "a name that the other region rejects",
    cause: restart("america", "--host-name", "secrets.test"),
    prints: /^ {2}secrets\.test$[^]*in eu-west-1: restart every node with --host-name NAME/m,
    remedy: restart("europe", "--host-name", "secrets.test"),
  },
  {
    check: "readiness/host_name_missing",
    when: "a further name that the other region rejects",
    cause: restart("america", "--host-name", "us.test"),
    prints: /^ {2}us\.test$[^]*in eu-west-1: restart every node with --host-name NAME/m,
    remedy: restart("europe", "--host-name", "us.test"),
  },
  {
    check: "readiness/console_url_differs",
    when: "a console that only this region serves under the shared name",
    prepare: configure("america", { console: {} }),
    cause: configure("america", { console: { url: consoleUrl } }),
    prints: /^ {2}https:\/\/secrets\.test$[^]*in eu-west-1: .* URL in console\.url/m,
    remedy: configure("europe", { console: { url: consoleUrl } }),
  },
  {
    check: "readiness/sso_redirect_differs",
    when: "a console URL to which single sign-on returns only in this region",
    prepare: configure("america", { console: { ...sso.console, url: consoleUrl } }),
    cause: configure("europe", sso),
    prints: /^ {2}https:\/\/secrets\.test$[^]*in eu-west-1: .* URL in console\.url/m,
    remedy: configure("europe", { console: { ...sso.console, url: consoleUrl } }),
  },
  {
    check: "readiness/provider_not_allowed",
    when: "an identity provider that only this region may call",
    cause: async (site) => {
      using client = site.client();
      const issuer = "https://localhost:1";
      await site.america.restart([], { outbound: { identityProviderHosts: ["localhost"] } });
      await client.putIdentityProvider({
        provider: "provider/pods",
        issuer,
        audience: "a",
        keysUrl: issuer,
      });
      await site.europe.restart([], { outbound: { identityProviderHosts: ["127.0.0.2"] } });
    },
    prints: /^ {2}provider\/pods: localhost$[^]*HOST in outbound\.identityProviderHosts/m,
    remedy: configure("europe", { outbound: { identityProviderHosts: ["localhost"] } }),
  },
  {
    check: "readiness/certificate_name_missing",
    when: "a certificate without the shared name",
    cause: (site) => certify(site, "us.test"),
    prints: /^ {2}secrets\.test$[^]*replace the files of tls\.server/m,
    remedy: (site) => certify(site, "us.test", "secrets.test"),
  },
  {
    check: "status/members",
    when: "a member that is down",
    cause: async (site) => {
      await site.addLearner();
      await site.learner.stop();
    },
    prints: /^error: us-east-1-n2 does not respond.* Start it/,
    remedy: ({ learner }) => learner.restart(),
  },
  {
    check: "leader/restart",
    when: "another member's configuration that no longer loads",
    cause: ({ learner }) => {
      copyFileSync(configOf(learner), `${configOf(learner)}.good`);
      writeFileSync(configOf(learner), "{");
    },
    prints: /^error: us-east-1-n2: The node would not start again\. \S+ is not JSON/,
    remedy: ({ learner }) => {
      copyFileSync(`${configOf(learner)}.good`, configOf(learner));
    },
  },
  {
    check: "status/quorum",
    when: "a voter that is down",
    prepare: (site) => site.addVoters(),
    cause: ({ voters }) => voters[0].stop(),
    prints: /^warning: 2 of 3 voters are up.* Bring the others back/,
    remedy: ({ voters }) => voters[0].restart(),
  },
];
