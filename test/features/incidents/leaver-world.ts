// A lead who owns an environment of a real node, and each thing that such a lead can leave behind.
import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import { HoldfastClient, optionsFromEnvironment } from "../../../src/client/client.ts";
import { startDevNode, type DevNode } from "../../cli/dev-node.ts";
import { runHoldfast } from "../../cli/run-holdfast.ts";
import { MovableClock } from "../../support/movable-clock.ts";
import { until } from "../../support/waiting.ts";
import { WebhookReceiver } from "../../support/webhook-receiver.ts";
import { describePlatform, signToken } from "../grants/platform.ts";
import { serve } from "../syncs/stand-ins/stand-in.ts";
import { VercelStandIn } from "../syncs/stand-ins/vercel.ts";

export interface Region {
  readonly node: DevNode;
  readonly clock: MovableClock;
}

export async function startRegion(): Promise<Region> {
  const clock = new MovableClock();
  const settings = {
    outbound: { syncHosts: ["127.0.0.1"] },
    rotation: { plainOnLoopback: true },
  };
  const node = await startDevNode({ clock, settings });
  await node.client.putIdentityProvider({ ...describePlatform("ci"), forOwners: true });
  return { node, clock };
}

/** Lets a thing get what it can, and returns all that it then has, as one text. */
export type Fetch = () => Promise<string>;

export class Leaver implements AsyncDisposable {
  readonly app = `shop${randomUUID().slice(0, 8)}`;
  readonly who = `user/${this.app}-lead`;
  readonly prefix = `${this.app}/prod/`;
  readonly secretId = `${this.prefix}API_KEY`;
  /** Every later run of the report repeats these acceptances. */
  readonly accepted: string[] = [];
  readonly admin: HoldfastClient;
  readonly #region: Region;
  readonly #resources = new AsyncDisposableStack();

  constructor(region: Region) {
    this.#region = region;
    this.admin = region.node.client;
  }

  /** Returns the lead's client. The lead has seen no value. */
  async join(): Promise<HoldfastClient> {
    const { node } = this.#region;
    await node.holdfast(`env create ${this.prefix} --yes`);
    await this.admin.createSecret({ name: this.secretId, secretString: randomUUID() });
    const lead = await node.user(`${this.app}-lead`);
    await this.admin.putGrant({ holder: this.who, level: "own", prefix: `${this.app}/` });
    return lead;
  }

  async replace(): Promise<string> {
    const secretString = randomUUID();
    await this.admin.putSecretValue({ secretId: this.secretId, secretString });
    return secretString;
  }

  async type(line: string) {
    const accepted = line.startsWith("access offboard") ? this.accepted : [];
    const words = [...line.split(" "), ...accepted.flatMap((each) => ["--accept", each])];
    const { environment } = this.#region.node;
    const { exitCode, stdout, stderr } = await runHoldfast(words, { environment });
    return { exitCode, output: stdout + stderr };
  }

  async typed(line: string): Promise<string> {
    const { exitCode, output } = await this.type(line);
    assert.equal(exitCode, 0, output);
    return output;
  }

  async acceptTrust(): Promise<void> {
    const { remaining } = await this.admin.offboard({ who: this.who, dryRun: true });
    this.accepted.push(...remaining.flatMap(({ name }) => (name?.includes("trusts") ? name : [])));
    await this.type(`access offboard ${this.who} --dry-run`);
  }

  async createToken(lead: HoldfastClient): Promise<Fetch> {
    const { token } = await lead.createServiceToken({ prefix: this.prefix, name: "left" });
    assert.ok(token);
    return () => this.read(token);
  }

  async createTrust(lead: HoldfastClient): Promise<Fetch> {
    const trust = { kind: "trust", provider: "ci", subject: this.app };
    await lead.createServiceToken({ prefix: this.prefix, name: "left", ...trust });
    const job = { platform: "ci", subject: this.app };
    return async () => this.read(await signToken(job, this.#region.clock.now()));
  }

  async createSync(lead: HoldfastClient): Promise<Fetch> {
    const standIn = new VercelStandIn(() => this.#region.clock.now());
    const { url, ca } = this.#resources.use(await serve(standIn));
    const { destination, credential } = standIn;
    await this.admin.allowSyncDestination({ destination: "vercel", url, caCertificates: ca });
    const named = { prefix: this.prefix, name: "left" };
    await lead.createSync({ ...named, destination, url, credential });
    // The lead's own credential would be one more row, which does not concern the values.
    await this.admin.updateSync({ ...named, credential });
    return async () => {
      await until("the sync rests", async () => {
        if ((await this.syncState()) !== "pending") return true;
        this.#region.clock.advance(500);
        return false;
      });
      return [...standIn.values().values()].join();
    };
  }

  async syncState(): Promise<string | undefined> {
    return (await this.admin.listSyncs({ prefix: this.prefix })).syncs[0]?.state;
  }

  async createWebhook(lead: HoldfastClient): Promise<Fetch> {
    const { url, attempts } = this.#resources.use(await WebhookReceiver.start());
    await lead.createWebhook({ name: "left", url, secretPrefixes: [this.prefix] });
    return () => Promise.resolve(attempts.map(({ body }) => body).join());
  }

  /** Returns the empty string if the token no longer works. */
  async read(token: string): Promise<string> {
    const settings = { HOLDFAST_TOKEN: token, HOLDFAST_ENVIRONMENT: this.prefix };
    using client = new HoldfastClient(
      optionsFromEnvironment({ ...this.#region.node.environment, ...settings }),
    );
    try {
      return String((await client.getSecretValue({ secretId: this.secretId })).secretString);
    } catch (error) {
      assert.equal((error as { code?: string }).code, "unrecognized_client");
      return "";
    }
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.#resources.disposeAsync();
  }
}
