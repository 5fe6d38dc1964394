// What a rotation set-up converts, rejects and writes, without a server or a database.
import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { samePasswordPrefix } from "../../../../src/contract/same-password.ts";
import {
  planRotation,
  type RotationChoices,
  type RotationPlan,
} from "../../../../src/features/rotation/shared/rotation-setup.ts";
import { setUp } from "../../../../src/features/rotation/shared/apply-setup.ts";
import type { RotationFinding } from "../../../../src/generated/public-contract.ts";
import type { PlanCalls } from "../../../../src/features/rotation/shared/rotation-setup.ts";
import type { ApiClient } from "../../../../src/contract/api-client.ts";

const password = "first-password";
const urlOf = (pair = `app:${password}`, at = "127.0.0.1/shop") => `postgres://${pair}@${at}`;
const to = (name: string) => `{{holdfast:./${name}}}`;
const loginOf = (fields = {}) =>
  JSON.stringify({ engine: "postgres", host: "127.0.0.1", username: "app", password, ...fields });
const parts = { DB_NAME: "shop", DB_HOST: "127.0.0.1", DB_USER: "app", DB_PASSWORD: password };
const keywords = (written: string) => `host=127.0.0.1 user=app password=${written}`;
const [elsewhere, alternating] = ["127.0.0.2/reports", { superuser: "admin" }];

type Values = Record<string, string>;
type Choices = RotationChoices & { shared?: Values; client?: Partial<ApiClient> };

function folderOf(prefix: string, values: Values) {
  const secrets = Object.entries(values).map(([word, value]) => ({
    name: prefix + word,
    versionId: "1",
    mark: undefined,
    value,
    isRotated: word === "ROTATED",
  }));
  return { prefix, secrets, definition: { include: [], uses: [], allow: [] } };
}

/** Plans for DB_URL in app/, which includes shared/. Only a secret named ROTATED is rotated. */
function planFor(
  values: Values,
  { shared = {}, client, ...choices }: Choices = {},
  name = "DB_URL",
) {
  const folders = [folderOf("shared/", shared), folderOf("app/", { DB_URL: urlOf(), ...values })];
  const empty = () => Promise.resolve({ environments: [], syncs: [] });
  const usual = {
    listEnvironments: empty,
    listSyncs: empty,
    describeSecret: empty,
    getResourcePolicy: empty,
  };
  return planRotation({ folders, used: [] }, name, choices, {
    client: { ...usual, ...client } as unknown as PlanCalls["client"],
    lists: [],
    dryRun: () => Promise.resolve(0),
  });
}

describe("the plan of a rotation set-up", () => {
  for (const [name, isKept] of Object.entries({ ROTATED: true, LOGIN: false })) {
    it(`${isKept ? "keeps" : "sets"} the due date when it drops an address of ${name}`, async () => {
      const login = { ...(JSON.parse(loginOf()) as object), sameServer: ["127.0.0.1:6432"] };

      const { loginChanges } = await planFor({ [name]: JSON.stringify(login) });

      const [version] = loginChanges[0]?.versions ?? [];
      assert.ok(version);
      assert.equal(version.versionId?.startsWith(samePasswordPrefix) === true, isKept);
    });
  }

  const rejected: [what: string, reason: RegExp, Values, Choices?, name?: string][] = [
    ["an inherited variable", /shared folder/, {}, { shared: { URL: urlOf() } }, "URL"],
    ["a broken reference", /does not resolve/, { DB_URL: to("DB_URL") }],
    ["an unread secret", /does not resolve/, { DB_URL: urlOf("app:{{holdfast:far/KEY}}") }],
    ["a password without a host", /not a database login/, { PASS: "other" }, {}, "PASS"],
    ["a URL without a password", /lacks a user or a password/, { DB_URL: urlOf("app") }],
    ["PGPASSWORD for MySQL", /lacks a user/, { DB_URL: "mysql://app@127.0.0.1", PGPASSWORD: "a" }],
    ["an unknown engine", /which database/, parts, {}, "DB_PASSWORD"],
    ["new fields for a rotated login", /already rotated/, { ROTATED: loginOf() }, alternating],
    [
      "an inherited password",
      /comes from shared\/KEY/,
      { DB_URL: urlOf(`app:${to("KEY")}`) },
      { shared: { KEY: password } },
    ],
    [
      "a rotated password",
      /comes from app\/ROTATED/,
      { DB_URL: urlOf(`app:${to("ROTATED")}`), ROTATED: password },
    ],
    ["a login that is too large", /DB_LOGIN: /, {}, { trust: "a".repeat(70_000) }],
    ["two passwords of one user", /another password/, { URL: urlOf("app:other") }],
    ["a copy in a rotated secret", /would not get the new/, { ROTATED: urlOf() }],
    ["an inherited copy", /would not get the new/, {}, { shared: { URL: urlOf() } }],
    [
      "a reference to both user and password",
      /would not get the new/,
      { DB_URL: urlOf(to("PAIR")), PAIR: "app:a" },
    ],
    [
      "an inherited user",
      /would not get the new/,
      { DB_PASSWORD: password },
      { ...alternating, shared: parts },
    ],
    [
      "an implied user",
      /not keep its value/,
      { DB_HOST: "127.0.0.1", DB_PASSWORD: password },
      alternating,
    ],
    [
      "a form that the next password breaks",
      /would not get the new/,
      { ROTATED: loginOf({ excludeCharacters: "" }), DSN: keywords(password) },
    ],
    ["a lost escape", /not keep its value/, { DB_URL: keywords("a\\\\b") }],
    ["a changed spelling", /not keep its value/, { DB_URL: keywords("a\\b") }],
    [
      "a change to another variable",
      /NOTE .* not keep its value/,
      { DB_URL: urlOf("app:%61"), NOTE: to("DB_URL|base64") },
    ],
    [
      "a database named after the user",
      /another database/,
      { DB_URL: urlOf(undefined, "127.0.0.1") },
      alternating,
    ],
    ["a possible pooler", /another address/, { URL: urlOf(undefined, "127.0.0.1:9/shop") }],
    [
      "a password that another server takes",
      /would change too/,
      { ...parts, URL: urlOf(`app:${to("DB_PASSWORD")}`, elsewhere) },
    ],
    [
      "a user that another server takes",
      /would change too/,
      { ...parts, URL: urlOf(`${to("DB_USER")}:other`, elsewhere) },
      alternating,
    ],
    ["a password of no known login", /for which server/, { KEY: password }],
    [
      "a password of two servers",
      /for which server/,
      { DB_PASSWORD: password, URL: urlOf(undefined, elsewhere) },
    ],
    ["a password without its user", /for which server/, { DB_PASSWORD: password }, alternating],
    [
      "a password beside an unknown URL",
      /for which server/,
      { PG_PASSWORD: password, PG_URL: "?" },
    ],
    ["a password in a text", /not supported/, { JOB: `dump ${password}` }],
    [
      "an encoded password",
      /not supported/,
      { DB_URL: urlOf("app:a%40b"), JOB: "127.0.0.1 a%40b" },
    ],
    ["a short password", /not supported/, { DB_URL: urlOf("app:word"), JOB: "127.0.0.1 word" }],
    [
      "a password in a flag",
      /not supported/,
      { DB_URL: urlOf("app:word"), JOB: "127.0.0.1 -pword" },
    ],
    ["a user in a text", /not supported/, { JOB: "127.0.0.1 app" }, alternating],
    ["a second stored login", /not supported/, { A: loginOf(), B: loginOf() }],
    [
      "another use of the password",
      /change with each rotation/,
      { ...parts, SALT: `a${to("DB_PASSWORD")}` },
    ],
  ];
  for (const [what, message, ...input] of rejected) {
    it(`rejects ${what}`, () =>
      assert.rejects(planFor(...input), { name: "SetupRejected", message }));
  }

  const untouched: [what: string, Values, note?: RegExp][] = [
    ["another server", { URL: urlOf(undefined, elsewhere) }, /URL .* same password for another/],
    ["another user", { URL: urlOf(`app_clone:${password}`), DB_USER: "b", DB_PASSWORD: password }],
    ["another service on the host", { MAIL_HOST: "127.0.0.1", MAIL_USER: "app", MAIL_PASS: "b" }],
    [
      "an earlier version",
      { OLD: "{{resolve:secretsmanager:app/DB_URL:SecretString::AWSPREVIOUS}}" },
    ],
    ["another password", { DB_PASSWORD: "other" }],
    ["a variable with the login's name", { db: '{"login":"a"}' }],
    ["an unknown user", { PGHOST: "127.0.0.1", PGPASSWORD: "other" }],
    [
      "a password that two servers take",
      {
        PASS: password,
        DB_URL: urlOf(`app:${to("PASS")}`),
        URL: urlOf(`app:${to("PASS")}`, elsewhere),
      },
    ],
    [
      "other stored logins",
      {
        DB_LOGIN: loginOf({ port: 9 }),
        A: loginOf({ username: "b" }),
        B: loginOf({ password: "old" }),
      },
    ],
    [
      "a word that contains the password",
      { DB_URL: urlOf("app:word"), A: "127.0.0.1/words", B: "word" },
    ],
    [
      "unknown values",
      { A: to("A"), B: "{{holdfast:far/KEY}}" },
      /Not checked in app\/: A, far\/KEY/,
    ],
  ];
  for (const [what, values, note = /every 30 days/] of untouched) {
    it(`creates a login, and leaves ${what} alone`, async () => {
      const { steps, notes } = await planFor(values);
      assert.match(
        steps.map(({ action, name }) => `${action} ${name}`).join(),
        /^create \w+,update DB_URL$/,
      );
      assert.match(notes.join(), note);
    });
  }

  it("encodes the password where drivers decode it, and keeps existing references", async () => {
    const query = "postgres://localhost/shop?user=app&password=";
    const { variableChanges } = await planFor({
      DB_URL: urlOf("app:a:b"),
      QUERY: `${query}a:b`,
      URL: urlOf(`app:${to("PASS")}`),
      PASS: "a:b",
    });
    const written = variableChanges.map(
      ({ versions }) => /#password[|\w]*|PASS/.exec(JSON.stringify(versions))?.[0],
    );
    assert.deepEqual(written, ["#password|url", "#password", "PASS", "#password"]);
  });

  it("takes the parts of a URL that names its database for no login of their own", async () => {
    const own = { DB_HOST: "127.0.0.1", DB_USER: "app", DB_PASSWORD: password };
    const DB_URL = urlOf(`${to("DB_USER")}:${to("DB_PASSWORD")}`, `${to("DB_HOST")}/shop`);

    await assert.doesNotReject(planFor({ ...own, DB_URL }, alternating));
    await assert.rejects(planFor(own, alternating), /another database/);
  });

  it("reports a stale password, and what it could not check", async () => {
    const values = {
      ROTATED: loginOf({ password: "new" }),
      SALT: `a${to("ROTATED#password")}`,
      URL: urlOf("app"),
    };
    const client = { listEnvironments: () => Promise.reject(new Error("denied")) };
    const { notes, days } = await planFor(values, { client });
    assert.match(
      notes.join(),
      /DB_URL .* old password.*where URL gets.*how SALT uses.*could not be listed/,
    );
    assert.equal(days, undefined);
  });

  it("turns TLS off only if it is told to, or a new login's application has it off", async () => {
    const plain = { DB_URL: `${urlOf()}?sslmode=disable` };
    const plans = [
      planFor({}),
      planFor({ ...plain, A: loginOf() }),
      planFor(plain),
      planFor({}, { withoutTls: true }),
    ];
    const isOff = ({ loginChanges }: RotationPlan) => JSON.stringify(loginChanges).includes("ssl");
    assert.deepEqual((await Promise.all(plans)).map(isOff), [false, false, true, true]);
  });

  it("updates only the version of a login that it has read", async () => {
    const { loginChanges } = await planFor({ db: loginOf() }, alternating);
    assert.deepEqual(
      loginChanges.map((each) => each.expectedVersionId),
      ["1"],
    );
  });
});

describe("carrying out a rotation set-up", () => {
  /** Returns the calls and the outcome. `?` marks a change that expects a version. */
  async function trace(findings: RotationFinding[] | Error, values: Values = {}): Promise<string> {
    const calls: string[] = [];
    const { outcome } = await setUp(await planFor(values), {
      change: async (changes) =>
        calls.push(
          changes.map((each) => each.action + (each.expectedVersionId ? "?" : "")).join("+"),
        ),
      async check() {
        calls.push("check");
        if (findings instanceof Error) throw findings;
        return { findings, acceptedKeys: [] };
      },
      accept: async () => calls.push("accept"),
      schedule: async (request: { rotateImmediately: boolean }) =>
        calls.push(request.rotateImmediately ? "rotate" : "schedule"),
    }).catch(() => ({ outcome: "error" }));
    return `${calls.join(", ")}: ${outcome}`;
  }

  it("writes one batch after the check", async () => {
    assert.equal(await trace([]), "check, create+update?, schedule, accept: passed");
  });

  it("writes nothing while a copy is not accepted", async () => {
    const objection = { code: "copy", acceptAs: "job/URL" };
    assert.equal(await trace([{ verdict: "fails", objection }]), "check: has risks");
  });

  it("writes nothing after an error of the check", async () => {
    assert.equal(await trace(new Error("lost")), "check: error");
  });

  it("neither rewrites nor reschedules a login that is already rotated", async () => {
    assert.equal(await trace([], { ROTATED: loginOf() }), "check, update?, accept: passed");
  });
});
