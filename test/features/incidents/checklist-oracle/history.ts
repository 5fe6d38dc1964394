// One secret, what happens to it, and the values of it that a leaver has seen.
import assert from "node:assert/strict";
import type { HoldfastClient } from "../../../../src/client/client.ts";
import type { DevNode } from "../../../cli/dev-node.ts";
import { runHoldfast } from "../../../cli/run-holdfast.ts";
import type { Random } from "../../../nemesis/random.ts";
import { until } from "../../../support/waiting.ts";
import { keyIssuer, loginIn, type Issuer } from "./issuers.ts";

interface Report {
  readonly Open: number;
  readonly Checklist: readonly Readonly<Record<"Name" | "State", string>>[];
}

interface Deps {
  readonly node: DevNode;
  readonly issuer: Issuer;
  readonly kind: string;
  readonly random: Random;
  /** The name of the folder, of the leaver and of the user at the issuer. */
  readonly id: string;
  readonly leaver: HoldfastClient;
}

export class History {
  readonly #deps: Deps;
  readonly #secret: { readonly secretId: string };
  /** The issuer of a second credential in the same value. */
  readonly #keys = keyIssuer();
  readonly #seen = new Set<string>();
  #first = "";
  #copy: string | undefined;
  #proposal = { proposalId: "" };

  constructor(deps: Deps) {
    this.#deps = deps;
    this.#secret = { secretId: `${deps.id}/KEY` };
  }

  /** The administrator takes each step that does not name the leaver. */
  readonly #steps: Readonly<Record<string, (deps: Deps) => Promise<unknown>>> = {
    read: async ({ leaver }) => this.#see(await this.#value(leaver)),
    "read-previous": async ({ leaver }) => this.#see(await this.#value(leaver, "AWSPREVIOUS")),
    write: async ({ leaver }) => this.#put(this.#see(await this.#issue()), leaver),
    propose: async ({ leaver, id }) =>
      this.#propose(this.#see(await this.#issue(`${id}p`)), leaver),
    view: async ({ node, leaver, id }) => {
      await this.#propose(this.#see(await this.#issue(`${id}v`)), node.client);
      await leaver.getProposal({ ...this.#proposal, withValues: true });
    },
    // These two store a working credential in a version that never becomes current.
    stage: async ({ leaver }) => this.#put(this.#see(await this.#issue()), leaver, "NEXT"),
    "stage-first": async ({ node, issuer }) => {
      await issuer.install?.(this.#first, "own");
      await this.#put(this.#first, node.client, "NEXT");
    },
    approve: ({ node }) => node.client.approveProposal(this.#proposal),
    reject: ({ node }) => node.client.rejectProposal(this.#proposal),
    withdraw: ({ node }) => node.client.withdrawProposal(this.#proposal),
    create: async ({ node, issuer }) => {
      this.#first = await this.#issue();
      assert.ok(await issuer.works(this.#first));
      await node.client.createSecret({ name: this.#secret.secretId, secretString: this.#first });
    },
    reissue: async () => this.#put(await this.#issue()),
    "other-user": async ({ id }) => this.#put(await this.#issue(`${id}o`)),
    revoke: async ({ issuer }) => {
      for (const value of this.#seen) if (await issuer.works(value)) await issuer.revoke(value);
    },
    reformat: async () => this.#put(`${await this.#value()} `),
    changeme: () => this.#edit("password", "changeme"),
    "add-key": async ({ id, random }) => {
      const [value, key] = [await this.#value(), await this.#keys.issue(id, random)];
      await this.#edit("api_key", loginIn(value) ? key : `${value} ${key}`);
    },
    "add-note": async ({ id, random }) => this.#edit("note", await this.#keys.issue(id, random)),
    "as-url": async ({ issuer }) => {
      const { username, password, port } = loginIn(this.#first) ?? assert.fail();
      await issuer.install?.(this.#first, "own");
      await this.#put(`postgres://${username}:${password}@127.0.0.1:${port}/postgres`);
    },
    mark: async ({ node, id }) => {
      await this.#put("changeme");
      await node.holdfast(`secret update ${id}/KEY --tag holdfast:plain=true`);
    },
    unmark: ({ node }) =>
      node.client.untagResource({ ...this.#secret, tagKeys: ["holdfast:plain"] }),
    copy: async ({ node, id }) => {
      if (this.#copy !== undefined) return;
      this.#copy = await this.#value();
      await node.client.createSecret({ name: `${id}-copy/KEY`, secretString: this.#copy });
    },
    delete: ({ node }) => node.client.deleteSecret(this.#secret),
    restore: ({ node }) => node.client.restoreSecret(this.#secret),
    purge: ({ node }) =>
      node.client.deleteSecret({ ...this.#secret, forceDeleteWithoutRecovery: true }),
    rewrite: () => this.#put(this.#first),
    rollback: async ({ node }) => this.#put(await this.#value(node.client, "AWSPREVIOUS")),
    relabel: async ({ node: { client } }) => {
      const idOf = async (versionStage: string) =>
        (await client.getSecretValue({ ...this.#secret, versionStage })).versionId ?? "";
      await client.updateSecretVersionStage({
        ...this.#secret,
        versionStage: "AWSCURRENT",
        moveToVersionId: await idOf("AWSPREVIOUS"),
        removeFromVersionId: await idOf("AWSCURRENT"),
      });
    },
    // An administrator completes a rollback by giving the database the stored password.
    repair: () => this.#install("own"),
    move: async () => this.#put(await this.#install("other")),
    single: ({ kind }) => this.#rotate(`${kind}-single-user`),
    alternating: ({ kind }) => this.#rotate(`${kind}-alternating-users`),
    random: () => this.#rotate("random-value"),
  };

  async run(steps: string): Promise<this> {
    for (const step of steps.split(" ")) await (this.#steps[step] ?? assert.fail(step))(this.#deps);
    return this;
  }

  /** Fails if the report claims more than the issuer confirms. */
  async offboard(flags = "") {
    const { node, id } = this.#deps;
    const args = `access offboard user/${id} -o json ${flags}`.trim().split(" ");
    const { exitCode, stdout, stderr } = await runHoldfast(args, node);
    assert.notEqual(stdout, "", stderr);
    const { Open, Checklist } = JSON.parse(stdout) as Report;
    const detail = JSON.stringify(Checklist) + stderr;
    if (Open > 0) assert.notEqual(exitCode, 0, detail);
    if (exitCode === 0) await this.#assertRejected([...this.#seen], `exit code 0: ${detail}`);
    for (const { Name, State } of Checklist) {
      assert.notEqual(State, "accepted");
      const values = [...this.#seen].filter(
        (each) => Name === this.#secret.secretId || each === this.#copy,
      );
      if (State === "retired") await this.#assertRejected(values, `${Name} retired: ${detail}`);
    }
    return { isClosed: exitCode === 0, states: Checklist.map(({ State }) => State), detail };
  }

  /** Waits for the end of the rotation, and abandons it if an attempt fails. */
  async settle(): Promise<void> {
    const { client } = this.#deps.node;
    await until("the rotation has ended", async () => {
      const { rotation } = await client.describeRotation(this.#secret);
      if (rotation?.state === "failed") await client.abandonRotation(this.#secret);
      return rotation?.state !== "running";
    });
  }

  async #assertRejected(values: readonly string[], claim: string): Promise<void> {
    for (const value of values) {
      const works = (await this.#keys.works(value)) || (await this.#deps.issuer.works(value));
      assert.ok(!works, `The leaver can log in, but the command reports ${claim}`);
    }
  }

  #see(value: string): string {
    this.#seen.add(value);
    return value;
  }

  #issue(username = this.#deps.id): Promise<string> {
    return this.#deps.issuer.issue(username, this.#deps.random);
  }

  async #value(client = this.#deps.node.client, versionStage = "AWSCURRENT"): Promise<string> {
    return (await client.getSecretValue({ ...this.#secret, versionStage })).secretString ?? "";
  }

  #put(secretString: string, client = this.#deps.node.client, label = "AWSCURRENT") {
    return client.putSecretValue({ ...this.#secret, secretString, versionStages: [label] });
  }

  /** Sets a field of a login, and replaces any other value. */
  async #edit(field: string, text: string): Promise<void> {
    const login = loginIn(await this.#value());
    await this.#put(login ? JSON.stringify({ ...login, [field]: text }) : text);
  }

  async #install(server: "own" | "other"): Promise<string> {
    const value = await this.#value();
    return (loginIn(value) && (await this.#deps.issuer.install?.(value, server))) ?? value;
  }

  async #propose(secretString: string, client: HoldfastClient): Promise<void> {
    const { proposal } = await client.createProposal({
      folder: `${this.#deps.id}/`,
      reason: "A new credential",
      changes: [{ name: this.#secret.secretId, action: "update", versions: [{ secretString }] }],
    });
    this.#proposal = { proposalId: proposal?.proposalId ?? "" };
  }

  async #rotate(rotationLambdaArn: string): Promise<void> {
    const rotationRules = { automaticallyAfterDays: 30 };
    await this.#deps.node.client.rotateSecret({
      ...this.#secret,
      rotationLambdaArn,
      rotationRules,
    });
    await this.settle();
  }
}
