import { ConfigurationError } from "../../src/base/configuration-error.ts";
import assert from "node:assert/strict";
import { chmodSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, describe, it } from "mocha";
import { systemEntropy } from "../../src/base/entropy.ts";
import { mintAccessKey, mintToken } from "../../src/core/crypto/credential-text.ts";
import { loadBootstrapFile } from "../../src/node/config/config.ts";

const accessKey = mintAccessKey(systemEntropy);
const { token } = mintToken(systemEntropy);
const reads = { Effect: "Allow", Action: "secretsmanager:GetSecretValue", Resource: "*" };

const written = `
# Who may read.
policies:
  - name: read
    document:
      Version: "2012-10-17"
      Statement:
        - Effect: Allow
          Action: secretsmanager:GetSecretValue
          Resource: "*"
groups:
  - name: readers
    policies: [read]
roles:
  - name: shop
    permissionsBoundary: read
    trustPolicy:
      Statement:
        - { Effect: Allow, Action: "sts:AssumeRole", Principal: { AWS: "000000000000" } }
keys:
  - { alias: alias/shop, description: What the shop keeps }
users:
  - name: alice
    groups: [readers]
    tags: { team: blue }
    token: ${token}
    accessKey:
      accessKeyId: ${accessKey.accessKeyId}
      secretAccessKey: ${accessKey.secretAccessKey}
`;

describe("loadBootstrapFile", () => {
  let folder: string;
  let file: string;

  beforeEach(() => {
    folder = mkdtempSync(join(tmpdir(), "holdfast-first-start-"));
    file = join(folder, "first-start.yaml");
  });

  afterEach(() => {
    rmSync(folder, { recursive: true });
  });

  function load(text: string): ReturnType<typeof loadBootstrapFile> {
    writeFileSync(file, text, { mode: 0o600 });
    return loadBootstrapFile(file);
  }

  it("reads YAML, and policies that are written out in it", () => {
    const { policies, groups, users, roles, keys, oneTime } = load(written);

    const document = JSON.stringify({ Version: "2012-10-17", Statement: [reads] });
    assert.deepEqual(policies, [{ name: "read", document }]);
    assert.deepEqual(groups, [{ name: "readers", policies: ["read"] }]);
    const tags = [{ key: "team", value: "blue" }];
    assert.deepEqual(users, [
      { name: "alice", policies: [], groups: ["readers"], tags, token, accessKey },
    ]);
    const trustPolicy =
      '{"Statement":[{"Effect":"Allow","Action":"sts:AssumeRole","Principal":{"AWS":"000000000000"}}]}';
    const shop = { name: "shop", policies: [], groups: [], tags: [], permissionsBoundary: "read" };
    assert.deepEqual(roles, [{ ...shop, trustPolicy }]);
    const description = "What the shop keeps";
    assert.deepEqual(keys, [{ alias: "alias/shop", description, tags: [] }]);
    assert.equal(oneTime, true);
  });

  it("refuses a file that others can read", () => {
    load(written);
    chmodSync(file, 0o644);

    assert.throws(() => loadBootstrapFile(file), ConfigurationError);
  });

  const user = { name: "alice" };
  const bad: readonly (readonly [content: string | object, says: string])[] = [
    ["users: [", "is neither YAML nor JSON"],
    [
      `a: &a [${"1, ".repeat(2_000)}]\nusers: [${"*a, ".repeat(2_000)}]`,
      "is neither YAML nor JSON: it has or expands to over 2000000 keys and values",
    ],
    ["users:\n\t- name: a", "is neither YAML nor JSON: tab as indent at line 2, column 1"],
    [written.replace("name: alice", "name: a b"), "+=,.@-_ (line 23)."],
    [written.replace("[readers]", "[reader]"), "the file does not define (line 23)."],
    [written.replace("tags:", "tag:"), 'users[0] has an unknown key: "tag" (line 25).'],
    [{ user: [] }, 'the file has an unknown key: "user"'],
    [{ users: [{ name: "a b" }] }, "users[0].name must be 1 to 128 letters"],
    [{ users: [user, user] }, "users must name alice once"],
    [
      { users: [{ ...user, groups: ["none"] }] },
      "users[0] names none, which the file does not define",
    ],
    [
      { users: [{ ...user, policies: ["none"] }] },
      "users[0] names none, which the file does not define",
    ],
    [{ users: [{ ...user, token: `${token}a` }] }, "users[0].token must be a token"],
    [
      { roles: [{ ...user, permissionsBoundary: "b" }] },
      "roles[0] names b, which the file does not define",
    ],
    [{ keys: [{ alias: "alias/aws/app" }] }, "keys[0].alias must be alias/<name>"],
    [{ keys: [{ alias: "alias/a" }, { alias: "alias/a" }] }, "keys must name alias/a once"],
    [
      { policies: [{ name: "a", document: { Statement: [{ ...reads, Effect: "allow" }] } }] },
      "policies[0].document is not a policy: ",
    ],
  ];
  for (const [content, says] of bad) {
    it(`says of a bad file: ${says}`, () => {
      const text = typeof content === "string" ? content : JSON.stringify(content);

      assert.throws(
        () => load(text),
        (error: ConfigurationError) =>
          error.message.startsWith(file) &&
          error.message.includes(says) &&
          !error.message.includes(token),
      );
    });
  }
});
