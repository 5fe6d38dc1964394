import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { rotatingNode, RotatingNode, ScriptedTarget } from "../scripted-rotation.ts";
import { functionAt } from "../../../../src/features/rotation/function-at.ts";
import { RotatedSecret } from "./rotated-secret.ts";

const login = { engine: "postgres", host: "db", username: "app", password: "first" };

async function nextPassword(value: object, name = "postgres-single-user"): Promise<string> {
  const secret = new RotatedSecret(name, { ...login, ...value });
  secret.begin();
  await secret.run("createSecret");
  return secret.valueAt("AWSPENDING").password;
}

describe("a new password", () => {
  const rows: readonly (readonly [policy: object, form: RegExp])[] = [
    [{}, /^[\w.-]{32}$/],
    [{ passwordLength: 12 }, /^[\w.-]{12}$/],
    [{ passwordLength: "500", excludeCharacters: "abc/" }, /^(?=.*#)[^abc/]{500}$/],
    [{ excludeCharacters: "!\"#$%&'()*+,-./:;<=>?@[\\]^_`{|}~" }, /^[a-z\d]{32}$/i],
  ];
  for (const [policy, form] of rows) {
    it(`follows the policy ${JSON.stringify(policy)}`, async () => {
      for (const name of ["postgres-single-user", "postgres-alternating-users", "random-value"]) {
        assert.match(await nextPassword(policy, name), form);
      }
    });
  }

  it("has the same number of each class, so that a database's policy passes all or none", async () => {
    const passwords = await Promise.all([1, 2, 3].map(() => nextPassword({})));

    for (const each of passwords) assert.match(each, /^([A-Z][-._][a-z]\d){8}$/);
    assert.equal(new Set(passwords).size, 3);
  });

  it("has two characters of each class, and no hyphen first, if it is short", async () => {
    const drawn = ["-aaBB11_", "aaBB111_", "aaBB11__"];
    const secret = new RotatedSecret("postgres-single-user", { ...login, passwordLength: 8 });
    secret.secrets.getRandomPassword = async () => drawn.shift() ?? "";
    secret.begin();

    await secret.run("createSecret");

    assert.equal(secret.valueAt("AWSPENDING").password, "aaBB11__");
  });

  it("has no character that the database cannot take, whatever the secret allows", async () => {
    const value = { engine: "oracle", passwordLength: 500, excludeCharacters: "" };

    assert.match(await nextPassword(value, "oracle-single-user"), /^(?=.*@)[^"]{500}$/);
  });

  const everything = String.fromCharCode(...Array.from({ length: 128 }, (_, code) => code + 1));
  for (const policy of [
    { passwordLength: 7 },
    { passwordLength: "long" },
    { excludeCharacters: ["#"] },
    { excludeCharacters: everything },
  ]) {
    it(`is not made with ${JSON.stringify(policy).slice(0, 40)}`, async () => {
      const message = RegExp(Object.keys(policy).join());

      await assert.rejects(nextPassword(policy), { failure: "misconfigured", message });
    });
  }

  it("follows the rotation's metadata where the value is no JSON object", async () => {
    const target = new ScriptedTarget();
    const { node } = await rotatingNode(target);
    const leader = new RotatingNode(node, target, (place) =>
      functionAt(place, node.parts.functionRules),
    );

    await leader.rotate({
      externalSecretRotationMetadata: [{ key: "passwordLength", value: "64" }],
    });
    await leader.settle();

    assert.match((await leader.valueAt("AWSCURRENT")) ?? "", /^[\w.-]{64}$/);
  });
});

describe("a database secret as people write it", () => {
  const engines = [
    ["postgres", "POSTGRES"],
    ["postgres", "PostgreSQL"],
    ["mysql", "MySQL"],
    ["mongodb", "MongoDB"],
    ["sqlserver", "sqlserver-ex"],
  ] as const;
  for (const [name, engine] of engines) {
    it(`may have the engine ${engine}`, async () => {
      assert.equal((await nextPassword({ engine }, `${name}-single-user`)).length, 32);
    });
  }

  it("may not have the engine of another function, and is told of a key in the wrong case", async () => {
    await assert.rejects(nextPassword({ engine: "MySQL" }), /engine must be postgres/);
    await assert.rejects(nextPassword({ host: undefined, Host: "db" }), /rename "Host"/);
  });

  it("is told where its JSON is broken", async () => {
    const secret = new RotatedSecret("postgres-single-user", {});
    secret.secrets.versions.set("v1", {
      text: '{"host": "db",\n}',
      labels: new Set(["AWSCURRENT"]),
    });

    assert.match((await secret.problem()) ?? "", /a trailing comma at line 2, column 1/);
  });

  it("is told of a port in its host", async () => {
    await assert.rejects(nextPassword({ host: "db.example.com:5432" }), /host includes a port/);
    assert.equal((await nextPassword({ host: "fd00::5432" })).length, 32);
  });

  it("may begin with a byte order mark, which it keeps", async () => {
    for (const name of ["postgres-single-user", "random-value"]) {
      const secret = new RotatedSecret(name, {});
      secret.secrets.versions.set("v1", {
        text: `\uFEFF${JSON.stringify(login)}`,
        labels: new Set(["AWSCURRENT"]),
      });
      secret.begin();

      await secret.run("createSecret");

      assert.match(
        secret.secrets.valueAt("AWSPENDING") ?? "",
        /^\uFEFF\{"engine".*"password":".{32}"\}$/,
      );
    }
  });
});
