// The drills that break the real disk, clock, files and destinations of one node.
import { mkdirSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { HoldfastClient } from "../../../src/client/client.ts";
import { runHoldfast, type Run } from "../../cli/run-holdfast.ts";
import { startWholeNode, type WholeNode } from "../../conformance/one-node-region.ts";
import { SmallDisk } from "../../nemesis/small-disk.ts";
import { MovableClock } from "../../support/movable-clock.ts";
import { loopbackCertificate } from "../../support/test-certificates.ts";
import { until } from "../../support/waiting.ts";
import { NodeFiles } from "./breakages.ts";
import { findingsOf, problemsIn, type CheckId, type Drill, type Site } from "./drill.ts";
import { serveAllowed } from "../../features/syncs/stand-ins/allowed.ts";
import type { Served } from "../../features/syncs/stand-ins/stand-in.ts";
import { VercelStandIn } from "../../features/syncs/stand-ins/vercel.ts";
import { storeAll } from "../../support/defined-environment.ts";

export class WholeNodeSite implements Site, AsyncDisposable {
  readonly whole: WholeNode;
  readonly files: NodeFiles;
  readonly clock = new MovableClock();
  readonly vercel = new VercelStandIn();
  servedVercel: Served | undefined;
  disk: SmallDisk | undefined;

  private constructor(whole: WholeNode) {
    this.whole = whole;
    this.files = new NodeFiles(whole.folder);
    this.files.write("client-ca.crt", whole.tls.cert);
  }

  static async start(): Promise<WholeNodeSite> {
    const site = new WholeNodeSite(await startWholeNode());
    await site.untilUnsealed();
    return site;
  }

  untilUnsealed(): Promise<void> {
    return until("it is unsealed", () => this.whole.node.services.keys.keyring() !== undefined);
  }

  /** With `dataDir`, the node bootstraps a new region there. */
  async restart(settings: object, clock = this.clock): Promise<void> {
    const configure = (): void => {
      this.files.configure(settings);
    };
    await this.whole.restart(configure, { clock, later: clock.later });
    await this.untilUnsealed();
  }

  client(): HoldfastClient {
    const { grpc, tls, credentials } = this.whole;
    return new HoldfastClient({ endpoints: [grpc], ca: tls.cert, token: credentials.token });
  }

  holdfast(_region: string, words: readonly string[]): Promise<Run> {
    const environment = {
      HOLDFAST_ENDPOINT: this.whole.grpc,
      HOLDFAST_TOKEN: this.whole.credentials.token,
      HOLDFAST_CA_FILE: this.files.at("client-ca.crt"),
    };
    return runHoldfast(words, { environment });
  }

  async problems(check: CheckId): Promise<string> {
    return problemsIn(await findingsOf(this.holdfast("", ["doctor", "-o", "json"])), check);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.whole.stop();
    await this.servedVercel?.[Symbol.asyncDispose]();
    this.disk?.[Symbol.dispose]();
    await this.whole[Symbol.asyncDispose]();
  }
}

/** A file takes the place of the directory, which stops root too. */
const block = (name: string) => (site: WholeNodeSite) => {
  renameSync(site.files.at(name), site.files.at(`${name}.away`));
  site.files.write(name, "");
};

const unblock = (name: string) => (site: WholeNodeSite) => {
  rmSync(site.files.at(name));
  renameSync(site.files.at(`${name}.away`), site.files.at(name));
  // The node tries a destination that has failed again after a pause.
  site.clock.advance(601_000);
};

const backup = { to: "backups", every: "168h" };

export const wholeNodeDrills: readonly Drill<WholeNodeSite>[] = [
  {
    check: "leader/syncs",
    when: "a token that the destination has revoked",
    prepare: async (site) => {
      await site.restart({ outbound: { syncHosts: ["127.0.0.1"] } });
      using client = site.client();
      const { url } = (site.servedVercel = await serveAllowed(site.vercel, client));
      const { destination, credential } = site.vercel;
      await storeAll(client, { "shop/prod/.environment": {}, "shop/prod/KEY": "first" });
      await client.createSync({ prefix: "shop/prod/", name: "web", destination, url, credential });
      await until("the copy has arrived", () => site.vercel.values().has("KEY"));
    },
    cause: async (site) => {
      site.vercel.credential = "vcp_renewed";
      using client = site.client();
      await client.putSecretValue({ secretId: "shop/prod/KEY", secretString: "second" });
    },
    prints:
      /^warning: The sync web of shop\/prod\/ to vercel:.* has stopped.* replace the credential/,
    remedy: async ({ files, vercel }, follow) => {
      files.write("token", vercel.credential);
      await follow("sync update", {}, "--credential-file", files.at("token"));
      await until("the change has arrived", () => vercel.values().get("KEY") === "second");
    },
  },
  {
    check: "status/clocks",
    when: "a region whose clocks all differ from the caller's",
    cause: (site) => site.restart({}, new MovableClock(-1_200_000)),
    prints: /^warning: The region's clocks are 20 min behind this machine's.* run NTP/m,
    remedy: (site) => site.restart({}),
  },
  {
    check: "status/disk",
    when: "a disk that another program has filled",
    prepare: (site, test) => {
      site.disk = SmallDisk.mount(site.files.at("disk"), 128) ?? test.skip();
      return site.restart({ dataDir: "disk/data", audit: { directory: "audit" } });
    },
    cause: ({ files }) => {
      writeFileSync(files.at("disk/ballast"), Buffer.alloc(84 * 1_048_576));
    },
    prints: /^error: The data disk of n1 is nearly full.* Free or add space/,
    remedy: ({ disk }) => disk?.empty(),
  },
  {
    check: "status/certificates",
    when: "a renewed certificate without its key",
    cause: async ({ files }) => {
      files.write("server.crt", (await loopbackCertificate()).cert);
    },
    prints: /^error: n1: The node would not start again.* key values mismatch\. Replace its files/,
    remedy: ({ files, whole }) => {
      files.write("server.crt", whole.tls.cert);
    },
  },
  {
    check: "status/backups",
    when: "a destination that has gone",
    prepare: (site) => site.restart({ backup }),
    cause: (site) => {
      block("backups")(site);
      site.clock.advance(30_000);
    },
    prints: /^error: The last backup failed: Cannot store .* that every node can write to it/,
    remedy: unblock("backups"),
  },
  {
    check: "leader/audit",
    when: "an audit file that another program has removed",
    prepare: (site) => site.restart({ audit: { directory: "audit" } }),
    cause: ({ files }) => {
      rmSync(files.at("audit"), { recursive: true });
      mkdirSync(files.at("audit"), { mode: 0o700 });
    },
    prints: /^warning: n1: Another process removed .* Keep log rotation/,
    remedy: ({ clock }) => {
      clock.advance(86_400_000);
    },
  },
  {
    check: "leader/jobs",
    when: "an audit directory whose old files cannot be listed",
    prepare: (site) => site.restart({ audit: { directory: "audit" } }),
    cause: (site) => {
      block("audit")(site);
      site.clock.advance(5_000);
    },
    prints: /^error: n1: The background job "audit-retention" fails\. The node's log shows where/,
    remedy: unblock("audit"),
  },
  {
    check: "leader/audit-shipping",
    when: "an archive that cannot be written",
    prepare: (site) => {
      mkdirSync(site.files.at("archive"));
      return site.restart({ audit: { archive: { to: "archive" } } });
    },
    cause: async (site) => {
      block("archive")(site);
      using client = site.client();
      await client.createSecret({ name: "recorded", secretString: "one" });
      site.clock.advance(601_000);
    },
    prints: /^warning: n1: The audit archive fails.* Repair it/,
    remedy: unblock("archive"),
  },
  {
    check: "leader/keys",
    when: "a used key that is in no backup",
    cause: async (site) => {
      using client = site.client();
      await client.createKey({ aliasName: "alias/sops" });
      await client.generateDataKey({ keyId: "alias/sops", keySpec: "AES_256" });
    },
    prints: /^warning: No verified backup has .* alias\/sops\. Schedule backups/,
    remedy: (site) => {
      // A backup counts for a version only if it is a few seconds newer.
      site.clock.advance(10_000);
      return site.restart({ backup });
    },
  },
];
