// Compares each read of an environment with the same read without the cache. A seed orders the
// changes, and chooses the readers and their reads.
import assert from "node:assert/strict";
import { afterEach, beforeEach, describe, it } from "mocha";
import { epochMs } from "../../../src/base/ids.ts";
import { sessionCaller, type Session } from "../../../src/core/access/principal.ts";
import { purgedTable } from "../../../src/core/machine/history.ts";
import type { ServedParts } from "../../support/service-parts.ts";
import { openDatabase, type Database } from "../../../src/core/storage/leveldb/database.ts";
import type { SecretChange } from "../../../src/generated/public-contract.ts";
import { policyText } from "../../core/access/example-policy.ts";
import { issuer, someKeys } from "../../core/services/access/known-identity.ts";
import { administrator, token } from "../../core/services/service-node.ts";
import { Random } from "../../nemesis/random.ts";
import { folderInMemory, type TemporaryFolder } from "../../support/temporary-folder.ts";
import { allow, deny, from, ProtectedFleet } from "../replication/protected-fleet.ts";
import type { RegionInProcess } from "../replication/region-in-process.ts";
import { Follower, observe, type Read, type Reader } from "./compared-nodes.ts";
import { define, denyOn, put, unreadable } from "./shop.ts";
import type { ServiceDeps } from "../../../src/core/services/deps.ts";

const [name, role, hourMs] = ["app/dev/", "role/app", 3_600_000];
const seed = Number(process.env["SEED"] ?? 1);
const definition = { include: ["shared/"], uses: ["keys/MAIL", "later/KEY", "ROOT"] };
const get: Read = ["GetSecretValue", { secretId: name }];
const reads: readonly Read[] = [
  get,
  ["BatchGetSecretValue", { secretIdList: [name, "app/dev/inner/"] }],
  ["DescribeSecret", { secretId: name }],
  ["GetSecretValue", { secretId: name, versionId: token(0) }],
  ...[{ name }, { folders: [name] }, { folders: ["shared/", name] }].flatMap((target) =>
    ["values", "sources"].map((view) => ["GetEnvironment", { ...target, view }] as Read),
  ),
  ["GetEnvironment", { name, view: "sources", only: "OWN" }],
  ["GetEnvironment", { name, view: "sources", overridden: ["MAIL"] }],
  ["GetEnvironment", { name, view: "names" }],
  ["GetEnvironment", { name, view: "secrets" }],
  ["GetEnvironment", { name, view: "secrets", withDetails: true }],
];

let folder: TemporaryFolder;
let database: Database;
let regions: ProtectedFleet;
let follower: Follower;
let nodes: readonly [ServedParts, ...ServedParts[]];
let readers: readonly Reader[];
let keyId: string;
let writes: number;

const call: RegionInProcess["call"] = (...request) => regions.america.call(...request);
const store = (...changes: SecretChange[]) =>
  call("ChangeSecrets", { clientRequestToken: token((writes += 1)), changes });
const write = (secretId: string) => store(put(secretId, `value ${writes}`));
const purge = (secretId: string) =>
  call("DeleteSecret", { secretId, forceDeleteWithoutRecovery: true });
const grant = (holder: string, prefix: string, durationSeconds?: number) =>
  call("PutGrant", { holder, prefix, level: "read", durationSeconds });
const wait = async () => {
  regions.fleet.clock.leap(hourMs);
};
const restrict = (...statements: object[]) => {
  const tagged = deny("*", "*", { StringEquals: { "aws:ResourceTag/closed": "yes" } });
  const batch = allow("secretsmanager:BatchGetSecretValue");
  const policyDocument = policyText(batch, allow("kms:*"), tagged, ...statements);
  return call("PutPolicy", { holder: role, policyName: "own", policyDocument });
};

function session(sessionName: string, more?: Partial<Session>): Reader {
  const { uniqueId = "" } = regions.america.parts.access.known.principal(role)?.record ?? {};
  const lifetime = { issuedAt: epochMs(0), expiresAt: epochMs(2 ** 42) };
  const own = { name: sessionName, role: { id: role, uniqueId, sessionsEnded: 0 } };
  const { account } = administrator;
  const caller = { ...sessionCaller(account, own), account, credential: sessionName };
  const principal = {
    ...caller,
    kind: "session",
    session: { ...own, ...lifetime, ...more },
  } as const;
  return { principal, sourceIp: "127.0.0.1" };
}

/** The last step of each story makes the environment readable again. */
type Story = readonly (() => Promise<unknown>)[];

const denial = (condition: object): Story => [
  () => restrict(denyOn("shared/", "*", condition)),
  restrict,
];
const resourcePolicy = (secretId: string, statement: object, reader = 1): Story => [
  () => {
    const named = { ...statement, Principal: { AWS: readers[reader]?.principal.arn } };
    return call("PutResourcePolicy", { secretId, resourcePolicy: policyText(named) });
  },
  () => call("DeleteResourcePolicy", { secretId }),
];
const withoutShare = (...steps: Story): Story => [
  () => call("DeleteGrant", { holder: `readers/${name}`, prefix: "keys/" }),
  ...steps,
  () => grant(`readers/${name}`, "keys/"),
];
const stories: Readonly<Record<string, Story>> = {
  values: ["app/dev/OWN", "shared/HOST", "keys/MAIL"].map((each) => () => write(each)),
  ...Object.fromEntries(
    ["shared/deep/NEW", "later/KEY", "ROOT"].map((each) => [
      each,
      [() => write(each), () => purge(each)],
    ]),
  ),
  brief: [() => write("shared/BRIEF").then(() => purge("shared/BRIEF"))],
  binary: [
    () => store(put("app/dev/RAW", "", { versions: [{ secretBinary: Uint8Array.of(255, 0) }] })),
    () => purge("app/dev/RAW"),
  ],
  deletion: [
    () => call("DeleteSecret", { secretId: "shared/URL" }),
    () => call("RestoreSecret", { secretId: "shared/URL" }),
  ],
  definition: [{ uses: ["keys/MAIL"] }, definition].map((each) => () => store(define(name, each))),
  nested: [() => store(define("app/dev/inner/")), () => purge("app/dev/inner/.environment")],
  included: [
    () => store(define("shared/", { uses: ["far/KEY"] })),
    () => write("far/KEY"),
    () => purge("shared/.environment"),
  ],
  tag: [
    () => call("TagResource", { secretId: "keys/MAIL", tags: [{ key: "closed", value: "yes" }] }),
    () => call("UntagResource", { secretId: "keys/MAIL", tagKeys: ["closed"] }),
  ],
  key: [() => call("DisableKey", { keyId }), () => call("EnableKey", { keyId })],
  deniedSession: resourcePolicy("shared/HOST", deny("secretsmanager:GetSecretValue")),
  deniedUser: resourcePolicy("shared/URL", deny("secretsmanager:GetSecretValue"), 6),
  allowedSession: withoutShare(...resourcePolicy("keys/MAIL", allow("secretsmanager:*"))),
  expiredGrant: withoutShare(() => grant(role, "keys/", 60), wait),
  expiredShare: withoutShare(() => grant(`readers/${name}`, "keys/", 60), wait),
  address: denial({ IpAddress: { "aws:SourceIp": "127.0.0.2/32" } }),
  sessionTag: denial({ StringEquals: { "aws:PrincipalTag/team": "shared" } }),
  sessionName: denial({ StringLike: { "aws:userid": "*:two" } }),
  variable: [() => restrict(unreadable("${aws:PrincipalTag/team}/")), restrict],
  time: [
    () => {
      const soon = new Date(regions.fleet.clock.now() + hourMs / 2).toISOString();
      return restrict(denyOn("shared/", "*", { DateGreaterThan: { "aws:CurrentTime": soon } }));
    },
    wait,
    restrict,
  ],
  snapshot: [
    () =>
      write("shared/HOST")
        .then(() => regions.settle())
        .then(() => follower.installSnapshot()),
  ],
};

async function compare(node: ServedParts, reader: Reader, read: Read, when = ""): Promise<void> {
  const place = { when, node: nodes.indexOf(node), reader: readers.indexOf(reader), read };
  const cached = await observe(node, reader, read);
  const uncached = await observe({ ...node, isSimulated: true }, reader, read);
  assert.deepEqual(cached, uncached, JSON.stringify(place));
}

function shuffled<Item>(items: readonly Item[], random: Random): Item[] {
  const rest = [...items];
  return items.flatMap(() => rest.splice(random.below(rest.length), 1));
}

describe("a cached read of an environment", () => {
  beforeEach(async () => {
    [folder, regions, writes] = [await folderInMemory(), await ProtectedFleet.open(), 0];
    database = await openDatabase(folder.path);
    const { america, europe } = regions;
    follower = new Follower(america, database);
    nodes = [america.parts, follower.parts, europe.parts];
    keyId = await regions.createKey();
    await store(
      ...["app/dev/OWN", "app/dev/inner/A", "shared/HOST", "shared/OWN"].map((each) => put(each)),
      put("app/dev/MAIL", "{{holdfast:keys/MAIL}}"),
      put("shared/URL", "//{{holdfast:./HOST}}"),
      put("keys/MAIL"),
      put("shared/db", '{"user":"app"}', { kmsKeyId: keyId }),
    );
    await store(define(name, definition));
    await call("CreatePrincipal", { principal: role });
    await restrict();
    await grant(role, name);
    for (const prefix of ["shared/", "keys/"]) await grant(`readers/${name}`, prefix);
    readers = [
      session("one"),
      session("two"),
      { ...session("one"), sourceIp: "127.0.0.2", accessKeyId: "ASIA" },
      { principal: { ...session("one").principal, signedFor: from } },
      session("one", { tags: [{ key: "team", value: "shared" }] }),
      session("one", { policy: policyText(allow("*"), unreadable("keys/")) }),
      { principal: await regions.user("dana", allow("*"), denyOn("shared/OWN")) },
      { principal: await regions.user("erin", allow("*"), denyOn("shared/OWN")) },
      { principal: administrator },
    ];
    await europe.call("SetStandIn", { region: from, enabled: true });
    await regions.protect();
    // A client of the other region does not see this secret.
    await europe.call("ChangeSecrets", {
      clientRequestToken: token(0),
      changes: [put("app/dev/LOCAL")],
    });
  });

  afterEach(async () => {
    await database.close();
    await folder[Symbol.asyncDispose]();
  });

  it("serves other sessions of a role, also while other folders change", async () => {
    for (const node of nodes) {
      for (const read of [get, reads[2], reads[4], reads[5]].filter((each) => each !== undefined)) {
        await compare(node, session("one"), read);
        await write("app/prod/KEY");
        await regions.settle();
        const { cache } = node.environmentReads;
        const { hits, misses } = cache;
        await compare(node, { ...session("two"), sourceIp: "127.0.0.3" }, read);
        assert.deepEqual(
          [cache.hits, cache.misses],
          [hits + 1, misses],
          `node ${nodes.indexOf(node)}`,
        );
      }
    }
  });

  it("does not outlast a condition on the time that changes after the read's last decision", async () => {
    const [node] = nodes;
    await stories["time"]?.[0]?.();
    const { accessNotes: real }: ServiceDeps = node;
    const accessNotes = { ...real, note: () => void wait() };
    const { subject } = await observe({ ...node, accessNotes }, session("one"), get);
    assert.ok(subject.reads);
    await compare(node, session("one"), get);
  });

  // A read calls `indexed` before it captures the secrets, and `records` afterwards.
  for (const method of ["indexed", "records"] as const) {
    it(`is not outdated by a change while the first read waits for ${method}()`, async () => {
      const [node, reader] = [follower.parts, session("one")];
      const { view } = node.group;
      const query = view[method].bind(view) as (range: unknown) => Promise<unknown>;
      for (const [title, steps] of Object.entries(stories)) {
        for (const step of steps) {
          await write("app/dev/OWN");
          let change: Promise<unknown> | undefined;
          const once = () =>
            (change ??= step().then(() =>
              observe(node, reader, ["DescribeSecret", { secretId: "none" }]),
            ));
          Object.assign(view, { [method]: (range: unknown) => query(range).finally(once) });
          await observe(node, reader, get);
          Reflect.deleteProperty(view, method);
          await once();
          await compare(node, reader, get, title);
        }
      }
    });
  }

  it("follows the history when it drops the record of a purge", async () => {
    const { view } = regions.america.group;
    await wait();
    await purge("shared/URL");
    await compare(follower.parts, session("one"), get);
    const [{ id } = assert.fail()] = await view.records({
      table: purgedTable,
      prefix: "",
      after: undefined,
      limit: 1,
    });
    view.absorb([{ row: "record", place: { table: purgedTable, id }, record: undefined }]);
    await compare(follower.parts, session("one"), get);
  });

  it("does not extend a group's grant to other people in the same role", async () => {
    const provider = { provider: "provider/corp", issuer, audience: "a", keys: someKeys() };
    await call("PutIdentityProvider", provider);
    await call("DeleteGrant", { holder: `readers/${name}`, prefix: "keys/" });
    await grant("corp:group/mail", "keys/");
    for (const subject of ["mail", "other"]) {
      const signOn = { provider: "corp", names: [`group/${subject}`] };
      const person = { issuer: new URL(issuer).host, subject, sessionsEnded: 0, signOn };
      await compare(follower.parts, session("one", { person }), get);
    }
  });

  it("is not confused with another request", async () => {
    for (const read of [...reads, ...reads]) {
      for (const reader of readers.slice(2, 4)) await compare(regions.europe.parts, reader, read);
    }
  });

  for (const part of [0, 1, 2]) {
    it(`equals the uncached read after every change, with SEED=${seed}, part ${part}`, async () => {
      const order = shuffled(Object.entries(stories), new Random(seed));
      const random = new Random(3 * seed + part);
      for (const [title, steps] of order.filter((_, at) => at % 3 === part)) {
        const [node, reader] = [random.one(nodes), random.one([session("one"), ...readers])];
        const chosen: (readonly [ServedParts, Reader, Read])[] = [
          ...readers.map((each) => [node, each, get] as const),
          ...shuffled(reads, random)
            .slice(0, 4)
            .map((each) => [node, reader, each] as const),
        ];
        // The first round fills the cache.
        for (const [at, step] of [undefined, ...steps].entries()) {
          await step?.().then(() => regions.settle());
          for (const each of nodes) await compare(each, session("one"), get, `${title} ${at}`);
          // All read first, so that each of them could get another's response.
          for (const each of shuffled(chosen, random)) await observe(...each);
          for (const each of step ? chosen : []) await compare(...each, `${title} ${at}`);
        }
      }
      for (const node of nodes) assert.ok(node.environmentReads.cache.hits > 0);
    });
  }
});
