// Clients of two regions over real gRPC, of which the nearest was restored and is on hold.
import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterEach, beforeEach, it } from "mocha";
import { HoldfastClient, type AnswerNote, type RegionAccess } from "../../src/client/client.ts";
import { realWorld } from "../../src/client/client-calls.ts";
import { refuseCall, type RefusedError } from "../../src/contract/errors/errors.ts";
import { RunningAgent } from "../agent/running-agent.ts";
import { runHoldfast } from "../cli/run-holdfast.ts";
import {
  describeOverServers,
  serveRegion,
  token,
  type GrpcRegion,
} from "../support/grpc-region.ts";
import { temporaryFolder } from "../support/temporary-folder.ts";
import { failureOf } from "./scripted-region.ts";
import { hangMs, until } from "../support/waiting.ts";

/** Serves one secret, whose value is the region's name until it is written. */
class Region {
  readonly name: string;
  value: string;
  isOnHold = false;
  isPrimary = true;
  /** Of the current version. */
  createdDate = 1_000;
  arnSuffix = "AbCdEf";
  /** Of every call on the secret. */
  error: RefusedError | undefined;
  served!: GrpcRegion;

  private constructor(name: string) {
    [this.name, this.value] = [name, name];
  }

  static async open(name: string): Promise<Region> {
    const region = new Region(name);
    region.served = await serveRegion(
      async (operation, _caller, request) => region.#respond(operation, request),
      {
        status: { members: [], leader: "n1" },
        isOnHold: () => region.isOnHold,
        watch: async function* (_caller, { position = name }) {
          if (position !== name) throw refuseCall("position_elsewhere", { region: position });
          yield { heartbeat: { position } };
          // The client reconnects, so each of its heartbeats comes from a new stream.
          throw refuseCall("watch_ended", {});
        },
      },
    );
    return region;
  }

  get access(): RegionAccess {
    return { region: this.name, endpoints: [this.served.endpoint], token, ca: this.served.ca };
  }

  #respond(operation: string, { secretString }: { readonly secretString?: string }): object {
    if (this.error !== undefined) throw this.error;
    if (operation === "DescribeSecret") {
      return { replicationStatus: this.isPrimary ? [{ region: "near" }] : [] };
    }
    if (operation === "GetSecretValue") {
      const arn = `arn:aws:secretsmanager:${this.name}:000000000000:secret:db-${this.arnSuffix}`;
      return { arn, name: "db", secretString: this.value, createdDate: this.createdDate };
    }
    this.value = secretString ?? this.value;
    return {};
  }
}

describeOverServers("a nearest region that is on hold", () => {
  const secretId = "db";
  let near: Region;
  let far: Region;
  let client: HoldfastClient;
  let answers: AnswerNote[];

  beforeEach(async () => {
    [near, far, answers] = [await Region.open("near"), await Region.open("far"), []];
    near.isOnHold = true;
    const onAnswer = (answer: AnswerNote): void => void answers.push(answer);
    // Without pauses, a failing call uses up its attempts and never reaches its deadline.
    client = new HoldfastClient(
      { ...near.access, otherRegions: [far.access], deadlineMs: hangMs, onAnswer },
      { ...realWorld, wait: () => Promise.resolve() },
    );
  });

  afterEach(async () => {
    client.close();
    for (const { served } of [near, far]) await served[Symbol.asyncDispose]();
  });

  async function read(): Promise<string | undefined> {
    return (await client.getSecretValue({ secretId })).secretString;
  }

  it("serves no read that another region serves, until it is resumed", async () => {
    assert.deepEqual([await read(), await read()], ["far", "far"]);
    assert.ok(answers.every(({ onHold }) => onHold === undefined));

    near.isOnHold = false;
    await until("reads return to it", async () => (await read()) === "near");
  });

  /** Resolves when the client has learnt of it. */
  async function resume(): Promise<void> {
    near.isOnHold = false;
    await until("calls return to it", async () => {
      await client.describeSecret({ secretId });
      return answers.at(-1)?.endpoint === near.served.endpoint;
    });
  }

  it("does not bring its older value back between its resume and catching up", async () => {
    far.createdDate = 2_000;
    await read();

    await resume();

    assert.deepEqual([await read(), await read()], ["far", "far"]);
    near.createdDate = 2_000;
    assert.equal(await read(), "near");
    far.createdDate = 3_000;
    assert.equal(await read(), "near");
  });

  it("is preferred after its resume to an unrelated secret of the same name", async () => {
    [far.createdDate, far.arnSuffix] = [2_000, "Others"];
    await read();

    await resume();

    assert.equal(await read(), "near");
  });

  it("does not take even a client's first write from the region that has taken over", async () => {
    await client.putSecretValue({ secretId, secretString: "new" });

    assert.deepEqual([near.value, far.value], ["near", "new"]);
  });

  it("is passed over with a token that is newer than its backup", async () => {
    using recent = new HoldfastClient({
      ...near.access,
      token: "hft_new",
      otherRegions: [far.access],
    });

    assert.equal((await recent.getSecretValue({ secretId })).secretString, "far");
  });

  it("serves what no other region has, and says that it is on hold", async () => {
    far.error = refuseCall("secret_not_found", {});

    assert.equal(await read(), "near");
    assert.equal(answers.at(-1)?.onHold, true);
  });

  it("takes a write if no other region is the primary", async () => {
    far.isPrimary = false;
    await read();

    await client.putSecretValue({ secretId, secretString: "new" });

    assert.deepEqual([near.value, far.value, answers.at(-1)?.onHold], ["new", "far", true]);
  });

  it("does not step in for a region that has served the secret", async () => {
    await read();

    far.error = refuseCall("secret_not_found", {});
    assert.equal((await failureOf(read())).code, "secret_not_found");
    far.error = refuseCall("no_leader", {});
    assert.equal((await failureOf(read())).code, "no_leader");
    const write = client.putSecretValue({ secretId, secretString: "new" });
    assert.deepEqual([(await failureOf(write)).code, near.value], ["no_leader", "near"]);
  });

  it("is not watched, and the other region's watch ends when it is resumed", async () => {
    const watching = (async () => {
      for await (const { heartbeat } of client.watch()) {
        assert.equal(heartbeat?.position, "far");
        near.isOnHold = false;
      }
    })();

    assert.equal((await failureOf(watching)).code, "position_elsewhere");
    assert.equal(near.isOnHold, false);
  });

  it("is watched if the other region is on hold too", async () => {
    far.isOnHold = true;

    const first = await client.watch().next();

    assert.deepEqual(first.value, { heartbeat: { position: "near" } });
  });

  it("makes the command line and the agent warn of what it serves", async () => {
    await using folder = await temporaryFolder();
    const caFile = join(folder.path, "ca.pem");
    writeFileSync(caFile, near.served.ca);
    const { endpoint } = near.served;
    const environment = {
      HOLDFAST_ENDPOINT: endpoint,
      HOLDFAST_TOKEN: token,
      HOLDFAST_CA_FILE: caFile,
    };

    const { stdout, stderr } = await runHoldfast(["secret", "get", secretId, "--value-only"], {
      environment,
    });
    assert.equal(stdout, "near");
    assert.match(stderr, /^Warning: The region at .* is on hold after a recovery/);

    await using agent = await RunningAgent.start(folder.path, environment);
    assert.equal(await agent.value(secretId), "near");
    await agent.prints(/The region is on hold after a recovery/);
  });
});
