// The checklist closes nothing that still logs in at its issuer. Each history has one secret, so
// that no other open row hides a wrong result. SEEDS=500 runs more seeds, and SEED=7 runs one.
import assert from "node:assert/strict";
import { join } from "node:path";
import { crc32 } from "node:zlib";
import { after, before, describe, it } from "mocha";
import { startDevNode, type DevNode } from "../../../cli/dev-node.ts";
import { Random } from "../../../nemesis/random.ts";
import { seeds } from "../../environments/oracle/generator.ts";
import { History } from "./history.ts";
import {
  keyIssuer,
  loginIssuer,
  postgresDatabase,
  redisDatabase,
  tokenIssuer,
  type Issuer,
} from "./issuers.ts";

type Kind = "postgres" | "redis" | "token" | "key";

const sightings = "read,read,read,read-previous,write,propose approve";
const changes = `${sightings},stage,propose,propose reject,view,view withdraw,reissue,other-user,reformat,changeme,add-key,mark unmark,copy,delete restore,purge create reformat,rewrite,rollback,relabel,random`;
const rotations = "single,alternating,single single,alternating alternating";

function generate(random: Random): [Kind, string] {
  const kind = random.one<Kind>(["postgres", "postgres", "redis", "redis", "token", "key"]);
  const one = (list: string) => random.one(list.split(",") as [string]);
  const isLogin = kind === "postgres" || kind === "redis";
  const retiring = isLogin ? rotations : "revoke,revoke reissue";
  const others = isLogin ? `${changes},move,rewrite repair,relabel repair` : changes;
  const some = (max: number) =>
    Array.from({ length: random.between(0, max) }, () =>
      one(random.isTrue(0.4) ? retiring : others),
    );
  const ending = one(random.isTrue(0.7) ? retiring : "changeme,mark,delete,purge,relabel");
  // The first edit leaves a previous version for the steps that need one.
  const steps = ["reformat", ...some(1), one(sightings), ...some(3), ending];
  // A proposal cannot change a secret that is rotated.
  const isRotated = (at: number) => /single|alternating|random/.test(steps.slice(0, at).join());
  const allowed = steps.map((step, at) =>
    /propose|view/.test(step) && isRotated(at) ? "read" : step,
  );
  return [kind, allowed.join(" ")];
}

/** These histories look like a retirement, and the generator rarely produces them. */
const scripted: Record<Kind, readonly string[]> = {
  postgres: [
    "read random",
    "single stage",
    "read single stage-first",
    "read alternating single single",
    "read other-user single random",
    "read move single single",
    "read single rewrite repair other-user",
    "read single relabel repair",
    "read single relabel repair relabel",
    "read single read changeme",
    "read changeme alternating",
    "add-key read single reissue",
    "read propose reject single",
    "add-note read single reissue",
    "read single as-url changeme",
  ],
  redis: [
    "read single",
    "read single random random",
    "single read single",
    "read single single rewrite repair single",
    "read random single",
    "read single alternating",
    "read single relabel single random random",
  ],
  token: ["read changeme", "read delete", "add-key read revoke changeme"],
  key: ["read changeme", "read mark", "read purge create", "view", "view withdraw", "propose"],
};

describe("a leaver's checklist, compared with the issuers", () => {
  const resources: AsyncDisposable[] = [];
  let node: DevNode;
  let issuers: Record<Kind, Issuer>;
  let count = 0;

  before(async function () {
    const kept = <Resource extends AsyncDisposable>(resource: Resource) => {
      resources.push(resource);
      return resource;
    };
    node = kept(await startDevNode());
    const issuerOf = async (start: typeof redisDatabase) =>
      loginIssuer(node, kept(await start(this)), kept(await start(this)));
    issuers = {
      postgres: await issuerOf(postgresDatabase),
      redis: await issuerOf(redisDatabase),
      token: tokenIssuer(node),
      key: keyIssuer(),
    };
  });
  after(async () => {
    for (const each of resources) await each[Symbol.asyncDispose]();
  });

  async function leaverOf(region: DevNode, id: string) {
    const leaver = await region.user(id);
    await region.client.putGrant({ holder: `user/${id}`, level: "write", prefix: `${id}/` });
    return { node: region, id, leaver };
  }

  async function historyOf(kind: Kind, steps: string, random = new Random(crc32(kind + steps))) {
    const person = await leaverOf(node, `h${(count += 1)}`);
    return await new History({ ...person, issuer: issuers[kind], kind, random }).run(
      `create ${steps}`,
    );
  }

  it("agrees after a restore that loses a rollback", async () => {
    const deps = { issuer: issuers.postgres, kind: "postgres", random: new Random(0), id: "lost" };
    const lost = await new History({ ...deps, node, leaver: node.client }).run("create single");
    const file = join(node.folder, "backup");
    await node.holdfast(`backup create ${file}`);
    await lost.run("rewrite repair");
    const unsealFile = join(node.folder, "node/unseal.key");
    await using restored = await startDevNode({ restore: { file, unsealFile } });
    await restored.holdfast("cluster resume --yes");
    const history = new History({ ...deps, ...(await leaverOf(restored, deps.id)) });
    await (await history.run("read-previous")).offboard();
  });

  for (const kind of ["postgres", "redis"] as const) {
    for (const strategy of ["single", "alternating"]) {
      it(`closes a healthy login after --rotate: ${kind}, ${strategy}`, async () => {
        const history = await historyOf(kind, `read ${strategy} read`);
        await history.offboard("--rotate");
        await history.settle();
        const { isClosed, states, detail } = await history.offboard();
        assert.deepEqual([isClosed, states], [true, ["retired"]], detail);
      });
    }
  }

  it("closes a revoked token", async () => {
    const { isClosed, states, detail } = await (await historyOf("token", "read revoke")).offboard();
    assert.deepEqual([isClosed, states], [true, ["retired"]], detail);
  });

  for (const kind of Object.keys(scripted) as Kind[]) {
    for (const steps of scripted[kind]) {
      it(`agrees on ${kind}: ${steps}`, async () => {
        await (await historyOf(kind, steps)).offboard();
      });
    }
  }

  const outcomes: boolean[] = [];
  for (const seed of seeds(24)) {
    const random = new Random(seed);
    const [kind, steps] = generate(random);
    it(`agrees on seed ${seed}, ${kind}: ${steps}`, async () => {
      outcomes.push((await (await historyOf(kind, steps, random)).offboard()).isClosed);
    });
  }

  it("exits with 0 for at least a fifth of the seeds", function () {
    if (outcomes.length < 20) this.skip();
    const closed = outcomes.filter(Boolean).length;
    this.runnable().title += ` (${closed} of ${outcomes.length})`;
    assert.ok(closed >= outcomes.length / 5);
  });
});
