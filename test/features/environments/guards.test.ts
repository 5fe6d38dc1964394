// What the server denies, withholds and bounds when an environment is read or changed.
import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import { beforeEach, describe, it } from "mocha";
import type { DraftOf } from "../../../src/contract/operations.ts";
import { producedKinds } from "../../../src/contract/secret-kinds.ts";
import type { Principal } from "../../../src/core/access/principal.ts";
import { owningServiceTag } from "../../../src/core/secrets/owning-service.ts";
import type { SecretRecord } from "../../../src/core/secrets/secret.ts";
import type { RequestSubject } from "../../../src/core/services/authorization/caller.ts";
import { requireKeyring } from "../../../src/core/services/deps.ts";
import { defaultRequestRates, RateLimits } from "../../../src/core/services/rate-limits.ts";
import { Sources, findVersionId } from "../../../src/features/environments/sources.ts";
import { addUser, callOn } from "../../core/services/access/known-user.ts";
import { assertRefused, callerOf, refusalOf } from "../../core/services/service-node.ts";
import { pipelineCalls } from "../../support/test-pipeline.ts";
import { allow, deny } from "../replication/protected-fleet.ts";
import {
  define,
  denyOn,
  duringListing,
  openShop,
  put,
  times,
  unreadable,
  type Shop,
} from "./shop.ts";

type Request = DraftOf<"GetEnvironment">;

const [name, folders, secretId] = ["dev/", ["dev/"], "dev/.environment"];
const undescribable = (prefix: string) => denyOn(prefix, "secretsmanager:DescribeSecret");

let shop: Shop;
beforeEach(async () => {
  shop = await openShop();
});

const get = (request: Request = { name }, by?: Principal) =>
  shop.call("GetEnvironment", request, by);
const read = (by?: Principal) => shop.call("GetSecretValue", { secretId: name }, by);
const recordOf = (id: string) => shop.group.view.secret(id) ?? assert.fail(id);
const newSources = () => new Sources({ ...callOn(shop), keyring: requireKeyring(shop.keys) });
const textOf = (call: Promise<unknown>) => call.then(JSON.stringify, String);

/** Stores and indexes a record under the name `term`, without any check. */
function plant(record: SecretRecord, term = record.name): void {
  const added = [{ index: "name", term }] as const;
  shop.group.view.absorb([
    { row: "secret", name: term, record },
    { row: "index", name: term, order: record.order, added, dropped: [] },
  ]);
}

/** The response or the error matches `text`, except for a caller with the denial. */
async function assertWithheld(
  text: RegExp,
  denial: object,
  call: (by: Principal) => Promise<unknown>,
) {
  assert.match(await textOf(call(await shop.user())), text);
  assert.doesNotMatch(await textOf(call(await shop.user(denial))), text);
}

describe("a read of an environment", () => {
  it("needs the right to each secret's key", async () => {
    const { keyId: kmsKeyId } = (await shop.call("CreateKey", {})).keyMetadata ?? {};
    await shop.store(put("dev/CARD", "visa", { kmsKeyId }));
    await assertWithheld(/visa/, deny("kms:Decrypt"), read);
  });

  it("needs the right to the version that a reference names", async () => {
    await shop.store(
      put("dev/KEY"),
      put("dev/OLD", "{{resolve:secretsmanager:dev/KEY:SecretString::AWSPREVIOUS}}"),
    );
    const previous = { StringEquals: { "secretsmanager:VersionStage": "AWSPREVIOUS" } };
    await assertWithheld(/hunter2/, denyOn(name, "*", previous), read);
  });

  it("needs the right to see the definition", async () => {
    const by = await shop.user(denyOn(secretId));
    await assertRefused(read(by), "access_denied");
    await assertRefused(get({ name }, by), "access_denied");
    await assertRefused(shop.call("DescribeSecret", { secretId: name }, by), "access_denied");
    assert.equal((await get({ name, folders, view: "secrets" }, by)).folders?.length, 1);
    await assertWithheld(/dev/, denyOn(secretId), (each) =>
      shop.call("ListEnvironments", {}, each),
    );
  });

  it("needs a right to list, for folders without a definition", async () => {
    const by = await shop.user(deny("secretsmanager:ListSecrets"));
    await assertRefused(get({ folders, view: "secrets" }, by), "access_denied");
  });

  const withheld: readonly (readonly [RegExp, object, Request])[] = [
    [/KEY/, denyOn("dev/KEY"), { name }],
    [/KEY/, denyOn("dev/KEY"), { name, view: "names" }],
    [/KEY/, denyOn("dev/KEY"), { name, view: "secrets" }],
    [/KEY/, undescribable("dev/KEY"), { folders, view: "sources" }],
    [/KEY/, undescribable("dev/KEY"), { folders, view: "sources", only: "KEY" }],
    [/hunter2/, unreadable("dev/KEY"), { folders, view: "sources" }],
    [/hunter2/, unreadable("dev/KEY"), { name, view: "sources", only: "KEY" }],
    [/alias\/own/, undescribable("dev/HOST"), { name, view: "sources" }],
    [/shared\/HOST/, denyOn("shared/HOST"), { name }],
    [/keys\/OTHER/, denyOn("shared/.environment"), { name, view: "sources" }],
  ];
  for (const [text, denial, request] of withheld) {
    it(`withholds ${text.source} from ${JSON.stringify(request)} without the right`, async () => {
      await shop.call("CreateKey", { aliasName: "alias/own" });
      await shop.store(put("dev/HOST", "own", { kmsKeyId: "alias/own" }), put("keys/OTHER"));
      await shop.store(define("shared/", { uses: ["keys/OTHER"] }));
      await assertWithheld(text, denial, (by) => get(request, by));
    });
  }

  it("shows no author to a caller who may only list the secret", async () => {
    const statements = [allow("secretsmanager:ListSecrets")];
    const { principal } = await addUser(shop, "lister", { statements });
    const request = { folders, view: "secrets", withDetails: true } as const;
    assert.match(await textOf(get(request)), /administrator/);
    assert.doesNotMatch(JSON.stringify(await get(request, principal)), /administrator/);
  });

  it("does not reveal whether a hidden secret, folder or environment exists", async () => {
    await assertWithheld(/keys\/MAIL/, denyOn("keys/"), read);
    await assertWithheld(/final slash/, denyOn(name), (by) =>
      shop.call("GetSecretValue", { secretId: "dev" }, by),
    );
    await shop.store(put("dev/A", "{{holdfast:./GONE}}"));
    await assertWithheld(/no such secret/, denyOn("dev/GONE"), read);
    const by = await shop.user(denyOn("empty/"));
    for (const view of ["values", "names"] as const) {
      await assertRefused(get({ folders: ["empty/"], view }, by), "access_denied");
    }
  });

  it("reports a folder with a hidden secret as partial", async () => {
    const response = await get({ name, view: "secrets" }, await shop.user(denyOn("dev/KEY")));
    assert.deepEqual(
      response.folders?.map(({ isPartial }) => isPartial),
      [undefined, true],
    );
  });

  it("reports each opened secret for the audit log, in every view", async () => {
    await shop.store(put("dev/db", '{"a":1}'));
    for (const view of ["values", "names", "sources"] as const) {
      const subject: RequestSubject = {};
      await shop.dispatcher.call(
        "GetEnvironment",
        { ...callerOf(shop.clock), subject },
        { name, view },
      );
      assert.equal(subject.reads?.length, view === "names" ? 1 : 3);
    }
  });

  it("counts each secret against the rate of GetSecretValue", async () => {
    const { clock, dispatcher } = shop;
    const rates = new RateLimits({
      clock,
      perSecond: { ...defaultRequestRates, getSecretValue: 3 },
    });
    const call = pipelineCalls({ rates, call: dispatcher.call.bind(dispatcher) });
    const limited = () => call("GetSecretValue", callerOf(clock), { secretId: name });
    await limited();
    await assertRefused(limited(), "rate_exceeded");
  });

  it("needs a folder, the current label, and the present ARN", async () => {
    const { arn = "" } = await read();
    const value = (request: DraftOf<"GetSecretValue">) => shop.call("GetSecretValue", request);
    await assertRefused(get({}), "invalid_name");
    await assertRefused(value({ secretId: arn, versionStage: "AWSPREVIOUS" }), "label_not_found");
    await assertRefused(value({ secretId: `${arn.slice(0, -6)}Former` }), "secret_not_found");
  });

  it("fails while the index is rebuilt", async () => {
    shop.group.view.isIndexComplete = () => false;
    await assertRefused(get(), "index_rebuilding");
  });

  const large = (count: number, character: string) =>
    times(count, (at) => put(`dev/V${at}`, character.repeat(60_000)));
  const failures = [
    [/would each set DB_A/, "values", [put("dev/db", '{"a":1}'), put("dev/db-a")]],
    [/is binary/, "values", [put("dev/A", "a\0b")]],
    [/form a cycle/, "values", [put("dev/A", "{{holdfast:./A}}")]],
    [
      /is itself a key/,
      "values",
      [put("dev/db", '{"a":1}'), put("dev/A", "{{holdfast:./DB_A#b}}")],
    ],
    [
      /longer than 131071/,
      "values",
      [...large(1, "x"), put("dev/A", "{{holdfast:./V0}}".repeat(3))],
    ],
    [
      /outside the environment/,
      "values",
      [put("keys/B"), define("shared/", { uses: ["keys/B"] }), put("dev/A", "{{holdfast:keys/B}}")],
    ],
    [/included folder none/, "names", [define(name, { include: ["none/"] })]],
    [/included folder none/, "sources", [define(name, { include: ["none/"] })]],
    [/more than 2097152 bytes/, "sources", large(36, "x")],
    [/exceed 4000000 bytes/, "sources", large(12, "\u0001")],
  ] as const;
  for (const [cause, view, changes] of failures) {
    it(`fails in the view ${view}: ${cause.source}`, async () => {
      for (const change of changes) await shop.store(change);
      await assert.rejects(get({ name, view }), cause);
    });
  }

  it("opens at most 1,000 secrets", () => {
    const [record, sources] = [recordOf("dev/KEY"), newSources()];
    const open = (at: number) => {
      plant(record, `V${at}`);
      return sources.open({ ...record, name: `V${at}` }, findVersionId(record) ?? "");
    };
    times(1_000, open);
    assert.throws(() => open(1_000), /more than 1000 secrets/);
  });

  for (const limit of [1_000, 5_000]) {
    it(`stops listing a folder after ${limit} secrets`, async () => {
      const model = recordOf("dev/KEY");
      for (let at = 0; at < limit; at += 1) plant(model, `dev/V${at}`);
      await assert.rejects(get({ name, view: "secrets" }), new RegExp(`than ${limit} secrets`));
    });
  }

  it("does not deliver what a leased secret stores", async () => {
    const [value = ""] = producedKinds.keys();
    plant({ ...recordOf("keys/MAIL"), tags: [{ key: owningServiceTag, value }] });
    await shop.store(put("dev/A", "{{holdfast:keys/MAIL}}"));
    await assert.rejects(read(), /is leased/);
  });

  const races = {
    "a new secret": put("shared/NEW"),
    "a changed definition": define(name),
    "a new inner environment": define("dev/inner/"),
  };
  for (const [race, change] of Object.entries(races)) {
    it(`starts again if it is overtaken by ${race}`, async () => {
      await shop.store(put("dev/inner/A"), put("dev/inner/.environment"));
      duringListing(shop.group.view, () => shop.store(change));
      assert.deepEqual(await get(), await get());
    });
  }

  it("neither authorizes nor opens a secret that has replaced the listed one", async () => {
    const listed = recordOf("dev/KEY");
    const [versionId = ""] = listed.versions.keys();
    await shop.call("DeleteSecret", { secretId: listed.arn, forceDeleteWithoutRecovery: true });
    await shop.call("CreateSecret", {
      name: listed.name,
      clientRequestToken: versionId,
      secretString: "new",
    });
    const sources = newSources();
    assert.throws(() => sources.mayRead(listed), refusalOf("records_changed"));
    assert.throws(() => sources.open(listed, versionId), refusalOf("records_changed"));
  });
});

describe("the definition of an environment", () => {
  const reaching = define(name, { include: ["prod/"] });
  const untag = () => shop.call("UntagResource", { secretId, tagKeys: ["holdfast:environment"] });

  it("includes a folder only for a caller who may read its future secrets", async () => {
    const statements = ["dev/*", "prod/?-??????"].map((each) =>
      allow("*", `arn:aws:secretsmanager:*:*:secret:${each}`),
    );
    const { principal } = await addUser(shop, "narrow", { statements });
    await assertRefused(shop.batch({ changes: [reaching] }, principal), "access_denied");
    await shop.store(reaching);
  });

  const endings = {
    "its deletion": () => shop.call("DeleteSecret", { secretId }),
    "the loss of its tag": untag,
    "an unchecked write": async () => {
      const { definition = assert.fail() } = recordOf(secretId);
      await shop.store(define(name));
      plant({ ...recordOf(secretId), definition });
    },
  };
  for (const [ending, end] of Object.entries(endings)) {
    it(`ends with ${ending}`, async () => {
      await end();
      await assertRefused(get(), "secret_not_found");
      await assertRefused(shop.call("GetResourcePolicy", { secretId: name }), "secret_not_found");
    });
  }

  const secretString = '{"include":["shared/"]}';
  const writes = {
    put: (by: Principal) =>
      shop.call("PutSecretValue", { secretId, secretString, clientRequestToken: randomUUID() }, by),
    batch: (by: Principal) => shop.batch({ changes: [put(secretId, secretString)] }, by),
  };
  for (const [way, write] of Object.entries(writes)) {
    it(`keeps an unreadable source in a ${way}, unless that was removed meanwhile`, async () => {
      const by = await shop.user(denyOn("shared/"));
      await write(by);
      shop.beforeCommit(() => shop.store(define(name)));
      await assert.rejects(write(by));
    });
  }

  it("is not accepted by a put that the removal of its tag has overtaken", async () => {
    const [by, { definition }] = [await shop.user(), recordOf(secretId)];
    shop.clock.advance(1);
    shop.beforeCommit(untag);
    await Promise.allSettled([writes.put(by)]);
    assert.deepEqual(recordOf(secretId).definition, definition);
  });

  it("is listed in pages that fit into a response", async () => {
    await shop.store(define(name, { uses: times(100, (at) => String(at).padEnd(500, "x")) }));
    const added = times(70, (at) => ({ index: "environment", term: `=dev/${at}` }) as const);
    shop.group.view.absorb([{ row: "index", name: secretId, order: 1, added, dropped: [] }]);
    assert.ok((await shop.call("ListEnvironments", {})).nextToken);
  });

  it("is listed in pages of 100", async () => {
    await shop.store(...times(100, (at) => define(`e${at}/`)));
    const { nextToken } = await shop.call("ListEnvironments", {});
    assert.equal((await shop.call("ListEnvironments", { nextToken })).environments?.length, 1);
  });
});

describe("the check of a batch", () => {
  const check = (changes: DraftOf<"ChangeSecrets">["changes"], by?: Principal) =>
    shop.batch(
      {
        changes,
        checkEnvironments: true,
        dryRun: true,
        plainEnvironments: [{ folders: ["plain/"] }],
      },
      by,
    );

  it("names a broken variable only to a caller who may describe it", async () => {
    await shop.store(put("dev/URL", "{{holdfast:./HOST}}"), put("shared/PORT"));
    await assertWithheld(/URL/, denyOn("dev/URL"), (by) =>
      check([{ name: "shared/HOST", action: "delete" }], by),
    );
  });

  it("covers a list of folders only for a caller who may list them", async () => {
    const rivals = [put("plain/db", '{"a":1}'), put("plain/db-a")];
    await assertWithheld(/would each set/, denyOn("plain/OTHER"), (by) => check(rivals, by));
  });

  it("names at most five problems", async () => {
    const text = await textOf(check(times(6, (at) => put(`dev/V${at}`, "{{holdfast:./GONE}}"))));
    assert.equal(text.match(/In dev/g)?.length, 5);
  });
});
