import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import { beforeEach, describe, it } from "mocha";
import type { DraftOf } from "../../../src/contract/operations.ts";
import type { Principal } from "../../../src/core/access/principal.ts";
import { without } from "../../../src/base/objects.ts";
import { administrator, assertRefused } from "../../core/services/service-node.ts";
import { allow, deny, from, ProtectedFleet } from "../replication/protected-fleet.ts";
import type { RegionInProcess } from "../replication/region-in-process.ts";

const tags = [{ key: "holdfast:environment", value: "" }];
const secretId = "dev/.environment";
const under = (prefix: string): string => `arn:aws:secretsmanager:*:*:secret:${prefix}*`;
const valued = (value: unknown) => ({
  clientRequestToken: randomUUID(),
  secretString: typeof value === "string" ? value : JSON.stringify(value),
});

let regions: ProtectedFleet;
let region: RegionInProcess;
let developer: Principal;

async function store(
  values: Record<string, unknown>,
  more: DraftOf<"ChangeSecrets"> = {},
  by?: Principal,
) {
  regions.fleet.clock.advance(1);
  const changes = Object.entries(values).map(([name, value]) =>
    value === undefined
      ? { name, action: "delete" as const }
      : {
          name,
          action: "put" as const,
          versions: [{ secretString: valued(value).secretString }],
          tags: name.endsWith(".environment") ? tags : undefined,
        },
  );
  return region.call("ChangeSecrets", { clientRequestToken: randomUUID(), changes, ...more }, by);
}

async function read(name = "dev/", by?: Principal): Promise<unknown> {
  return JSON.parse(
    (await region.call("GetSecretValue", { secretId: name }, by)).secretString ?? "",
  );
}

beforeEach(async () => {
  regions = await ProtectedFleet.open();
  region = regions.america;
  developer = await regions.user(
    "dana",
    allow("secretsmanager:*", under("dev/")),
    allow("*", under("shared/")),
  );
  await store({
    "prod/KEY": "live",
    "shared/HOST": "shared",
    "shared/URL": "//{{holdfast:./HOST}}",
    "dev/HOST": "own",
  });
});

describe("a definition", () => {
  const [harmless, reaching] = [{ include: ["shared/"] }, { include: ["prod/"] }];
  const create = (value: unknown, by?: Principal, more: object = { tags }) =>
    region.call("CreateSecret", { name: secretId, ...valued(value), ...more }, by);

  const ways: Record<string, (value: object) => Promise<unknown>> = {
    "a create": (value) => create(value, developer),
    "a batch": (value) => store({ [secretId]: value }, {}, developer),
    "a put": async (value) => {
      await create({});
      return region.call("PutSecretValue", { secretId, ...valued(value) }, developer);
    },
    "an update": async (value) => {
      await create({});
      return region.call("UpdateSecret", { secretId, ...valued(value) }, developer);
    },
    "a moved label": async (value) => {
      const { versionId: removeFromVersionId } = await create({});
      const later = { secretId, ...valued(value), versionStages: ["LATER"] };
      const { versionId: moveToVersionId } = await region.call("PutSecretValue", later, developer);
      const move = { secretId, versionStage: "AWSCURRENT", removeFromVersionId, moveToVersionId };
      return region.call("UpdateSecretVersionStage", move, developer);
    },
    "an undelete": async (value) => {
      await create(value);
      await region.call("DeleteSecret", { secretId });
      return region.call("RestoreSecret", { secretId }, developer);
    },
    "a tag": async (value) => {
      await create(value, developer, {});
      return region.call("TagResource", { secretId, tags }, developer);
    },
    "an adopted orphan": async (value) => {
      await create({});
      await regions.protect();
      const operator = await regions.user("op", allow("*"), deny("*", under("prod/")));
      await regions.settle();
      await store({ [secretId]: value });
      await regions.europe.call("FailOver", {});
      await regions.settle();
      await regions.failBack();
      const id = await region.orphanWith(secretId, JSON.stringify(value));
      return region.call("AdoptOrphan", { id }, operator);
    },
  };
  for (const [way, write] of Object.entries(ways)) {
    it(`takes effect by ${way}`, async () => {
      await write(harmless);
      assert.deepEqual(await read("dev/", developer), { HOST: "own", URL: "//own" });
    });

    it(`cannot add an unreadable folder by ${way}`, async () => {
      await assertRefused(write(reaching), "access_denied");
    });
  }

  it("needs the right to each used secret, each member, and what an included folder uses", async () => {
    await assertRefused(create({ uses: ["prod/KEY"] }, developer), "access_denied");
    await assertRefused(create({ allow: ["PATH"] }, developer), "access_denied");
    const partly = await regions.user("partly", allow("*"), deny("*", under("shared/URL")));
    await assertRefused(create(harmless, partly), "access_denied");
    await store({ "shared/.environment": { uses: ["prod/KEY"] } });
    await assertRefused(create(harmless, developer), "access_denied");
  });

  it("is rejected if it is malformed", async () => {
    const nine = Array.from({ length: 9 }, (_, at) => `f${at}/`);
    const lists = [["dev/"], ["shared"], nine, "shared/", null].map((include) => ({ include }));
    for (const value of ["text", [], { includes: [] }, '{"uses":[],"uses":[]}', ...lists]) {
      await assertRefused(create(value), "definition_invalid");
    }
  });

  it("does not count unless a server has checked it, even after an administrator's edit", async () => {
    await create(reaching);
    const record = without(region.group.view.secret(secretId) ?? assert.fail(), "definition");
    region.group.view.absorb([{ row: "secret", name: secretId, record }]);
    await region.call("TagResource", { secretId, tags: [{ key: "team", value: "a" }] });
    await assertRefused(read(), "secret_not_found");
  });

  it("excludes a secret with its folder's name, and is listed only on request", async () => {
    await store({ [secretId]: {}, "other/": "real" });
    await assertRefused(regions.create("dev/"), "secret_exists");
    await assertRefused(store({ "other/.environment": {} }), "definition_invalid");
    await assert.rejects(read("dev"), /add the final slash: dev\//);
    for (const includeDefinitions of [false, true]) {
      const { secretList = [] } = await region.call("ListSecrets", { includeDefinitions });
      assert.equal(
        secretList.some(({ name }) => name === secretId),
        includeDefinitions,
      );
    }
  });
});

describe("an environment", () => {
  beforeEach(() => store({ [secretId]: { include: ["shared/"] } }));

  const many = (count: number, name: (at: number) => string, value: (at: number) => unknown) =>
    Object.fromEntries(Array.from({ length: count }, (_, at) => [name(at), value(at)]));
  const chain = (depth: number, width: number, end: string) =>
    many(
      depth,
      (at) => `dev/V${at}`,
      (at) => (at === depth - 1 ? end : `{{holdfast:./V${at + 1}}}`.repeat(width)),
    );
  const refusals: readonly (readonly [RegExp, Record<string, unknown>])[] = [
    [/outside the environment/, { "dev/KEY": "{{holdfast:prod/KEY}}" }],
    [/no such secret/, { "dev/KEY": "{{holdfast:./GONE}}" }],
    [/controls the code/, { "dev/NODE_OPTIONS": "--inspect" }],
    [/is binary/, { "dev/files": { key: { $base64: "/w==" } } }],
    [/included folder none\//, { [secretId]: { include: ["none/"] } }],
    [/nested more than 8/, chain(11, 1, "x")],
    [/expand to more than/, chain(8, 500, "x")],
    [
      /exceeds 1048576/,
      many(
        20,
        (at) => `dev/V${at}`,
        () => "x".repeat(60_000),
      ),
    ],
    [
      /more than 10000 variables/,
      many(
        4,
        (at) => `dev/j${at}`,
        () => many(3_000, String, Number),
      ),
    ],
  ];
  for (const [cause, values] of refusals) {
    it(`is refused, and so is a checked change to that: ${cause.source}`, async () => {
      await assertRefused(store(values, { checkEnvironments: true }), "environments_broken");
      await store(values);
      await assertRefused(read(), "environment_unresolved");
      await assert.rejects(region.call("GetEnvironment", { name: "dev/" }), cause);
      await store({ "dev/UNRELATED": "1" }, { checkEnvironments: true });
    });
  }

  it("has one version for every operation, which a permanent deletion advances", async () => {
    const get = (versionId?: string) =>
      region.call("GetSecretValue", { secretId: "dev/", versionId });
    const { arn = "", versionId, createdDate = 0 } = await get();
    const { versionIdsToStages } = await region.call("DescribeSecret", { secretId: arn });
    assert.deepEqual([...(versionIdsToStages?.keys() ?? [])], [versionId]);
    const { secretValues } = await region.call("BatchGetSecretValue", { secretIdList: [arn] });
    assert.deepEqual(secretValues, [await get(versionId)]);

    await store({ "dev/BRIEF": "1" });
    await region.call("DeleteSecret", { secretId: "dev/BRIEF", forceDeleteWithoutRecovery: true });
    await assertRefused(get(versionId), "version_not_found");
    assert.ok(Number((await get()).createdDate) > createdDate);
  });

  it("does not return to an earlier version when a folder in it gets a definition", async () => {
    const get = () => region.call("GetSecretValue", { secretId: "dev/" });
    const before = await get();
    await store({ "dev/inner/A": "1" });
    await store({ "dev/inner/.environment": {} });
    const after = await get();
    assert.equal(after.secretString, before.secretString);
    assert.notEqual(after.versionId, before.versionId);
  });

  it("shows names to a caller who may describe, and values to one who may only read", async () => {
    await store({ "dev/db": { password: "p" } });
    const lister = await regions.user("lister", allow("secretsmanager:DescribeSecret"));
    const { variables, unread } = await region.call(
      "GetEnvironment",
      { name: "dev/", view: "names" },
      lister,
    );
    assert.deepEqual(variables?.[0], {
      name: "HOST",
      value: undefined,
      origin: "dev/HOST",
      hides: ["shared/HOST"],
    });
    assert.deepEqual(unread, ["dev/db"]);
    for (const view of ["values", "sources"] as const) {
      await assertRefused(
        region.call("GetEnvironment", { name: "dev/", view }, lister),
        "access_denied",
      );
    }
    const reader = await regions.user("reader", allow("secretsmanager:GetSecretValue"));
    assert.deepEqual(await read("dev/", reader), { DB_PASSWORD: "p", HOST: "own", URL: "//own" });
  });

  it("has none of a stand-in's own secrets for a client of the other region", async () => {
    const [{ europe }, client] = [regions, { ...administrator, signedFor: from }];
    await europe.call("SetStandIn", { region: from, enabled: true });
    await regions.protect();
    region = europe;
    await store({ "dev/LOCAL": "1", "local/.environment": {} });
    assert.deepEqual(await read("dev/", client), { HOST: "own", URL: "//own" });
    await assertRefused(
      europe.call("GetResourcePolicy", { secretId: "local/" }, client),
      "secret_not_found",
    );
  });

  it("blocks a change of its source, and is named only to a caller who may describe it", async () => {
    await store({
      "prod/.environment": { uses: ["shared/HOST"] },
      "prod/A": "{{holdfast:shared/HOST}}",
    });
    const removal = [{ "shared/HOST": undefined }, { checkEnvironments: true }] as const;
    await assert.rejects(store(...removal), /In prod\/: A: it refers to shared\/HOST/);
    await assert.rejects(
      store(...removal, developer),
      /resolve\. 1 environment that you may not see/,
    );
  });

  it("does not let the check confirm a guess of an unreadable key", async () => {
    await store({ "shared/db": { password: "p" } });
    const writer = await regions.user("writer", allow("*"), deny("secretsmanager:GetSecretValue"));
    for (const key of ["password", "other"]) {
      const guess = { "dev/A": `{{holdfast:shared/db#${key}}}` };
      const { results } = await store(guess, { checkEnvironments: true, dryRun: true }, writer);
      assert.equal(results?.length, 1);
    }
  });
});
