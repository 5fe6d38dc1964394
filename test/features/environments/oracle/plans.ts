// One seed: random batches in a region in memory, each planned in every way and then applied.
import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import { RefusedError } from "../../../../src/contract/errors/errors.ts";
import type { Principal } from "../../../../src/core/access/principal.ts";
import type { RequestSubject } from "../../../../src/core/services/authorization/caller.ts";
import type { Effect } from "../../../../src/features/environments/effect.ts";
import { addUser } from "../../../core/services/access/known-user.ts";
import { administrator, callerOf } from "../../../core/services/service-node.ts";
import { deny } from "../../replication/protected-fleet.ts";
import { denyOn, times, unreadable, type Shop } from "../shop.ts";
import { brokenIn, Generator } from "./generator.ts";
import { allRights, type Store } from "./model.ts";
import {
  checkAudit,
  checkEffect,
  explained,
  isUnder,
  noLimits,
  observe,
  type Limits,
  type Reader,
  type States,
} from "./outcome.ts";
import { changesOf } from "./regions.ts";

type Batch = ReadonlyMap<string, string | undefined>;
type Way = "batch" | "proposer" | "reviewer";

const applied = (store: Store, batch: Batch): Store =>
  new Map(
    [...new Map([...store, ...batch])].filter(
      (each): each is [string, string] => each[1] !== undefined,
    ),
  );

/** A random change may be one that its caller must not make, or that cannot be proposed. */
function ifRejected(error: unknown): undefined {
  if (!(error instanceof RefusedError)) throw error;
}

export class Plans {
  readonly #shop: Shop;
  readonly #random: Generator;
  readonly #readers: Reader[] = [];
  #store: Store = new Map();

  constructor(shop: Shop, seed: number) {
    this.#shop = shop;
    this.#random = new Generator(seed);
  }

  async run(steps: number): Promise<void> {
    await this.#write(this.#random.store());
    await this.#addReaders();
    const proposer = await this.#shop.user();
    let before = await this.#observe();
    for (let step = 0; step < steps; step++) {
      const [store, batch] = [this.#store, this.#batch()];
      const plans = await this.#planAll(batch, proposer);
      await this.#write(batch);
      const outcome = { before, after: await this.#observe(), written: [...batch.keys()] };
      for (const plan of plans) {
        explained({ ...plan, batch, store, readers: this.#readers }, () => {
          checkEffect(plan.effect, outcome, plan.limits);
          checkAudit(plan.effect, outcome, plan.audited);
        });
        if (brokenIn(this.#store).length === 0) await this.#share(plan.effect);
      }
      if (brokenIn(this.#store).length === 0) before = outcome.after;
      else await this.#revert(batch, store);
    }
  }

  async #addReaders(): Promise<void> {
    const [shop, random] = [this.#shop, this.#random];
    const readAs = (by?: Principal) => (name: string) => shop.call("GetEnvironment", { name }, by);
    this.#readers.push({ name: "user/administrator", rights: allRights, read: readAs() });
    for (const folder of random.folders.slice(1, 4)) {
      const name = `reader${this.#readers.length}`;
      const rights = random.leastRights(this.#store, folder);
      const statements = rights.denied.map((each) => unreadable(`${each}-`));
      const { principal } = await addUser(shop, name, { statements });
      const holder = `user/${name}`;
      for (const prefix of rights.granted) {
        await shop.call("PutGrant", { holder, level: "read", prefix });
      }
      this.#readers.push({ name: holder, rights, read: readAs(principal) });
    }
  }

  /** Most random batches break something, so most of those are drawn again. */
  #batch(): Batch {
    const [random, store] = [this.#random, this.#store];
    const change = () =>
      random.pick<[string, string | undefined]>([
        random.secret(),
        random.secret(),
        random.definition(random.pick(random.folders.slice(1))),
        [random.pick([...store.keys()].filter((name) => /[A-Z]$|mail$/.test(name))), random.word()],
        [random.pick([...store.keys()].filter((name) => !name.includes("vendor/"))), undefined],
      ]);
    const batch = new Map(times(random.pick([1, 1, 2, 3]), change));
    return brokenIn(applied(store, batch)).length > 0 && random.isTrue(0.7) ? this.#batch() : batch;
  }

  async #planAll(batch: Batch, proposer: Principal) {
    const [random, store] = [this.#random, this.#store];
    const values = [...store.keys()].filter((name) => !name.endsWith(".environment"));
    const limits = {
      unreadable: random.some(values, random.pick([0, 0.1, 0.4])),
      hidden: random.some(random.folders, 0.08),
      seesReaders: random.isTrue(0.5),
    };
    const user = await this.#shop.user(
      ...limits.unreadable.map((name) => unreadable(`${name}-`)),
      ...limits.hidden.map((folder) => denyOn(folder)),
      ...(limits.seesReaders ? [] : [deny("holdfast:ListSecretAccess", "*")]),
    );
    const plan = (way: Way, by: Principal, own: Limits) =>
      this.#plan(way, batch, by, proposer).then(
        (found) => ({ way, limits: own, ...found }),
        ifRejected,
      );
    const way = batch.size > 1 ? "batch" : random.pick<Way>(["batch", "proposer", "reviewer"]);
    const full = (await plan("batch", administrator, noLimits)) ?? assert.fail("no plan");
    const limited = await plan(way, user, limits);
    const secret = values.filter(
      (name) => limits.unreadable.includes(name) || isUnder(limits.hidden, name),
    );
    if (limited !== undefined && secret.length > 0) {
      const others = new Map(secret.map((name) => [name, random.otherValue(name)]));
      await this.#write(others);
      const twin = await plan(way, user, limits);
      await this.#revert(others, store);
      explained({ ...limited, batch, others, store }, () => {
        assert.ok(!limited.audited.some((name) => secret.includes(name)), "it read a denied value");
        // The reviewer's proposer reads everything, and cannot propose a break.
        if (twin === undefined && way === "reviewer") return;
        assertAlike(limited.effect, twin?.effect ?? assert.fail("only the twin was rejected"));
      });
    }
    const reviewed = way === "batch" ? undefined : await plan(way, administrator, noLimits);
    return [full, limited, reviewed].filter((each) => each !== undefined);
  }

  async #plan(way: Way, batch: Batch, by: Principal, proposer: Principal) {
    const shop = this.#shop;
    const subject: RequestSubject = {};
    const caller = { ...callerOf(shop.clock, by), subject };
    const request = { clientRequestToken: randomUUID(), changes: changesOf(batch) };
    const dryRun = { ...request, dryRun: true, withEffect: true };
    const folder = request.changes[0]?.name.replace(/[^/]+$/, "");
    const calls = {
      batch: () => shop.dispatcher.call("ChangeSecrets", caller, dryRun),
      proposer: () => shop.dispatcher.call("CreateProposal", caller, { ...dryRun, folder }),
      reviewer: async () => {
        const { proposal } = await shop.call(
          "CreateProposal",
          { ...request, folder, reason: "Why" },
          proposer,
        );
        const proposalId = proposal?.proposalId;
        return shop.dispatcher
          .call("GetProposal", caller, { proposalId, withEffect: true })
          .finally(() => shop.call("WithdrawProposal", { proposalId }, proposer));
      },
    };
    const { effect = assert.fail(`the ${way} gets no effect`) } = await calls[way]();
    const audited = (subject.reads ?? []).map(({ arn }) =>
      arn.replace(/.*:secret:(.*)-.{6}$/, "$1"),
    );
    return { effect, audited };
  }

  /** A reader whose lock-outs are all lifted by shares must be served once those exist. */
  async #share({ environments = [] }: Effect): Promise<void> {
    for (const { folders: [folder = ""] = [], lockedOut = [], uncheckedValues } of environments) {
      for (const reader of this.#readers) {
        const own = lockedOut.filter(({ principal }) => principal === reader.name);
        if (uncheckedValues || own.length === 0 || own.some((each) => !each.isLiftedByShare)) {
          continue;
        }
        const shares = own.map(({ source }) => ({ holder: `readers/${folder}`, prefix: source }));
        for (const share of shares) await this.#shop.call("PutGrant", { ...share, level: "read" });
        await assert.doesNotReject(reader.read(folder), JSON.stringify(own));
        for (const share of shares) await this.#shop.call("DeleteGrant", share);
      }
    }
  }

  #observe(): Promise<States> {
    const { app, folders } = this.#random;
    return observe(this.#store, [...folders, `${app}vendor/`], this.#readers);
  }

  async #write(batch: Batch): Promise<void> {
    this.#shop.clock.advance(1);
    await this.#shop.batch({ changes: changesOf(batch) });
    this.#store = applied(this.#store, batch);
  }

  #revert(batch: Batch, store: Store): Promise<void> {
    return this.#write(new Map([...batch.keys()].map((name) => [name, store.get(name)])));
  }
}

/** Only the environments that break in either store may differ. */
function assertAlike(...effects: [Effect, Effect]): void {
  const broken = effects
    .flatMap(({ environments = [] }) => environments)
    .filter(({ problems }) => problems?.length)
    .map(({ folders }) => folders?.join());
  const [one, other] = effects.map((effect) => ({
    ...effect,
    environments: effect.environments?.filter(({ folders }) => !broken.includes(folders?.join())),
  }));
  assert.deepEqual(one, other);
}
