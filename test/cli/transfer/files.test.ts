import assert from "node:assert/strict";
import fc from "fast-check";
import { describe, it } from "mocha";
import { decodeText } from "../../../src/base/text-file.ts";
import { parseFile, renderSecrets, type FileOptions } from "../../../src/cli/transfer/files.ts";
import { currentOf, secretOf } from "../../../src/cli/transfer/secrets.ts";

function parsed(text: string, options: FileOptions): object {
  const { secrets, entries } = parseFile(text, options);
  return Object.fromEntries<unknown>([
    ...secrets.map((secret) => [secret.name, currentOf(secret)?.value] as const),
    ...entries.map(({ name, action }) => [name, [action]] as const),
  ]);
}

describe("files of secrets", () => {
  it("keeps YAML's scalars as they are written", () => {
    const text = "pin: 0123\nv: 1.10\nbig: 12345678901234567890\nno: no\nhex: 0x1F\n007: ~\n";

    assert.deepEqual(parsed(text, { format: "yaml", into: "a" }), {
      a: '{"pin":"0123","v":1.10,"big":12345678901234567890,"no":"no","hex":"0x1F","007":null}',
    });
  });

  it("notes a value that the dotenv dialect cuts at a #", () => {
    const text = "A=pass#word\nB=x # comment\nC='a#b'\n";

    assert.deepEqual(parsed(text, { format: "env", dialect: "dotenv", into: "e" }), {
      e: '{"A":"pass","B":"x","C":"a#b"}',
      A: ["note"],
    });
  });

  it("makes a secret of each key, and names an empty one", () => {
    const text = "a: &a {port: 1e3}\nb: {<<: *a, user: x}\nc: !!binary AP8=\nd:\ne: |\n  x\n";

    assert.deepEqual(parsed(text, { format: "yaml", prefix: "p/" }), {
      "p/a": '{"port":1e3}',
      "p/b": '{"port":1e3,"user":"x"}',
      "p/c": Buffer.of(0, 255),
      "p/d": ["skip"],
      "p/e": "x\n",
    });
  });

  it("rejects what is not the real value, without quoting it", () => {
    const rejected = {
      "a: !hunter2": /^TextError: tag resolve failed at line 1, column 4$/,
      "a: {{ hunter2 }}": /a key is not text/,
      "a: ENC[x]\nsops: {}": /decrypt it first/,
      "a: 1\n---\na: 2": /several documents/,
      "# nothing": /it is empty/,
      "- hunter2": /not a mapping/,
    };
    for (const [text, message] of Object.entries(rejected)) {
      assert.throws(() => parseFile(text, { format: "yaml" }), message);
    }
    assert.throws(() => parseFile('{"a":"x","a":"y"}', { format: "json" }), /has the key a twice/);
  });

  it("reads Kubernetes Secrets from documents and lists", () => {
    const head = "apiVersion: v1, kind: Secret, metadata";
    const text = `
{${head}: {name: db, namespace: prod, annotations: {last-applied-configuration: x}},
  data: {user: YQ==, password: YQ==, key: AP8=}, stringData: {password: b}}
---
apiVersion: v1
kind: List
items:
  - {${head}: {name: tls}, type: kubernetes.io/tls, stringData: {v: 1.10}}
  - {${head}: {name: helm}, type: helm.sh/release.v1}
  - {${head}: {name: token}, type: kubernetes.io/service-account-token}
  - {${head}: {name: plain}, data: {password: hunter2!}}
  - {apiVersion: v1, kind: ConfigMap, metadata: {name: map}}
`;

    assert.deepEqual(parsed(text, { format: "yaml" }), {
      "prod/db": '{"user":"a","password":"b","key":{"$base64":"AP8="}}',
      tls: '{"v":"1.10"}',
      helm: ["skip"],
      token: ["skip"],
      plain: ["invalid"],
      map: ["skip"],
    });
    assert.deepEqual(
      parseFile(text, { format: "yaml" }).secrets.map(({ tags }) => tags),
      [undefined, { "kubernetes.io/type": "kubernetes.io/tls" }],
    );
  });

  for (const format of ["json", "yaml", "kubernetes"] as const) {
    it(`reads an export as ${format} back unchanged`, () => {
      const value = fc.oneof(
        fc.string({ unit: "binary", minLength: 1 }),
        fc.uint8Array({ minLength: 1 }).map((bytes) => Buffer.from(bytes)),
        fc.constantFrom(
          "null",
          "0123",
          '{"n":12345678901234567890,"s":"1","b":{"$base64":"YQ=="}}',
          '{"$base64":"YQ=="}',
          '{"a b":1}',
          "{}",
        ),
      );
      const name = fc.constantFrom("db", "prod/db", "A_b/c/d", "no", "123", "__proto__");
      const property = fc.property(name, value, (key, content) => {
        const text = decodeText(Buffer.from(renderSecrets([secretOf(key, content)], { format })));
        assert.deepEqual(parsed(text, { format }), { [key]: content });
      });
      fc.assert(property, { seed: 1, numRuns: 100 });
    });
  }
});
