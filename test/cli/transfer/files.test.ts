import assert from "node:assert/strict";
import * as fc from "fast-check";
import { describe, it } from "mocha";
import { decodeText } from "../../../src/base/text-file.ts";
import { parseFile, renderSecrets, type FileOptions } from "../../../src/cli/transfer/files.ts";
import { currentOf, secretOf } from "../../../src/cli/transfer/secrets.ts";

function parsed(text: string, options: FileOptions): object {
  const { secrets, entries } = parseFile(text, options);
  return Object.fromEntries<unknown>([
    ...secrets.map((secret) => [secret.name, currentOf(secret)?.value] as const),
    ...entries.map(({ name, action, detail }) =>
      action === "note" ? ([`note ${name}`, detail] as const) : ([name, [action]] as const),
    ),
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
      "note A": "the dialect drops its text from # on",
    });
  });

  it("makes a secret of each key, and names an empty one", () => {
    const text = "a: &a {port: 1e3}\nb: {<<: *a, user: x}\nc: !!binary AP8=\nd:\ne: |\n  x\n";

    assert.deepEqual(parsed(text, { format: "yaml", prefix: "p/", nested: "json" }), {
      "p/a": '{"port":1e3}',
      "p/b": '{"port":1e3,"user":"x"}',
      "p/c": Buffer.of(0, 255),
      "p/d": ["skip"],
      "p/e": "x\n",
    });
  });

  it("rejects what is not the real value, without quoting it", () => {
    const rejected = {
      "a: !hunter2": /^TextError: an unknown tag \(quote a !\) at line 1, column 4$/,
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

  const secret = "apiVersion: v1\nkind: Secret\nmetadata:\n  name: s\n";
  const into = (format: FileOptions["format"], dialect?: FileOptions["dialect"]) => ({
    format,
    dialect,
    into: "s",
    nested: "json" as const,
  });
  for (const [text, options] of [
    ['A="1" B="hunter"', into("env", "compose")],
    ["A = #hunter", into("env", "python")],
    ["A= #hunter", into("env", "dotenv")],
    ["A=x #hunter", into("env", "compose")],
    ["A=x #hunter", into("env", "shell")],
    ["A=hunter\nA=2", into("env")],
    ["A=1\nhunter", into("env", "systemd")],
    ["a: {b: [!hunter ]}", into("yaml")],
    ["a: &hunter", into("yaml")],
    ["a: &hunter x", into("yaml")],
    ["a: #hunter", into("yaml")],
    ["a:\n  b: x #hunter", into("yaml")],
    ["a: {1: hunter, '1': x}", into("yaml")],
    [`${secret}stringdata: {a: hunter}`, into("kubernetes")],
    [`${secret}  stringData: {a: hunter}`, into("kubernetes")],
    [`${secret}stringData:\n  - a: hunter`, into("kubernetes")],
    [`${secret}stringData: hunter`, into("kubernetes")],
    [`${secret}  labels: {a: hunter}\ndata: {a: YQ==}`, into("kubernetes")],
    [
      '{"apiVersion":"v1","kind":"Secret","metadata":{"name":"s"},"stringData":{"a":"hunter","a":"x"}}',
      into("kubernetes"),
    ],
  ] as const) {
    it(`stores or names all of ${JSON.stringify(text)}, and never quotes it`, () => {
      let contents: ReturnType<typeof parseFile>;
      try {
        contents = parseFile(text, options);
      } catch (error) {
        assert.match(String(error), /^TextError: (?!.*hunter)/);
        return;
      }
      assert.ok(contents.entries.length > 0 || JSON.stringify(contents.secrets).includes("hunter"));
      assert.doesNotMatch(JSON.stringify(contents.entries), /hunter/);
    });
  }

  for (const [text, format, message] of [
    ["A=ENC[AES256_GCM,data:x]\nsops_mac=ENC[x]", "env", /sops decrypt/],
    ['DOTENV_PUBLIC_KEY="03"\nA="encrypted:BDq"', "env", /dotenvx decrypt/],
    ["$ANSIBLE_VAULT;1.1;AES256\n6231", "yaml", /ansible-vault view/],
    ["-----BEGIN AGE ENCRYPTED FILE-----\nYWdl", "env", /age --decrypt/],
    ['{"_public_key":"6d","a":"EJ[1:x]"}', "json", /ejson decrypt/],
    [
      "lease_duration: 0\nrenewable: false\ndata: {data: {a: b}}",
      "yaml",
      /vault kv get.*-field=data/,
    ],
    ['{"ARN":"a","Name":"n","VersionId":"v","SecretString":"x"}', "json", /--query SecretString/],
    ['{"Parameter":{"Name":"n","Value":"v","ARN":"a"}}', "json", /Parameter.Value/],
    ['{"id":"https://v/secrets/a/1","attributes":{},"value":"v"}', "json", /az keyvault/],
    ['{"A":{"computed":"v","note":""}}', "json", /doppler secrets download/],
    ['{"a":{"sensitive":true,"type":"string","value":"v"}}', "json", /terraform output/],
  ] as const) {
    it(`rejects a wrapping with ${message.source}`, () => {
      assert.throws(() => parseFile(text, into(format)), message);
    });
  }

  it("notes a value that looks like ciphertext or another store's reference", () => {
    assert.deepEqual(parsed("a: {b: 'ENC[PKCS7,x]'}\nc: op://vault/item/field", into("yaml")), {
      s: '{"a":{"b":"ENC[PKCS7,x]"},"c":"op://vault/item/field"}',
      "note a": "a value looks like ciphertext, and is used as it is",
      "note c": "a value looks like a reference to another store, and is used as it is",
    });
  });

  for (const [format, text] of [
    ["env", "# é\nA=é\nB='x\ny z'\n"],
    ["json", '{\n  "A": "é",\n  "B": "x\\ny z"\n}\n'],
    ["yaml", "# é\nA: é\nB: |-\n  x\n  y z\n"],
    ["kubernetes", `${secret}stringData:\n  A: é\n  B: "x\\ny z"\n`],
  ] as const) {
    it(`reads ${format} the same however an editor saved it`, () => {
      const texts = ["\n", "\r\n", "\r"].flatMap((end) =>
        [text, text.trimEnd(), `\n${text}\n \n`].map((each) => each.replaceAll("\n", end)),
      );
      const saved = texts
        .flatMap((each) => [each, `\ufeff${each}`])
        .flatMap((each) => [
          Buffer.from(each),
          Buffer.from(each, "utf16le"),
          Buffer.from(each, "utf16le").swap16(),
        ]);

      for (const bytes of saved) {
        assert.deepEqual(parsed(decodeText(bytes), into(format)), { s: '{"A":"é","B":"x\\ny z"}' });
      }
      assert.throws(() => decodeText(Buffer.from(text, "latin1")), /not UTF-8 or UTF-16 at line/);
    });
  }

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

    assert.deepEqual(parsed(text, { format: "kubernetes" }), {
      "prod/db": '{"user":"a","password":"b","key":{"$base64":"AP8="}}',
      "note prod/db": "stringData replaces password of data",
      tls: '{"v":"1.10"}',
      helm: ["skip"],
      token: ["skip"],
      plain: ["invalid"],
      map: ["skip"],
    });
    assert.deepEqual(
      parseFile(text, { format: "kubernetes" }).secrets.map(({ tags }) => tags),
      [undefined, { "kubernetes.io/type": "kubernetes.io/tls" }],
    );
  });

  for (const format of ["json", "yaml", "kubernetes"] as const) {
    it(`reads an export as ${format} back unchanged`, async () => {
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
        const text = decodeText(
          Buffer.from(renderSecrets([secretOf(key, content)], { format }).text),
        );
        assert.deepEqual(parsed(text, { format }), { [key]: content });
      });
      await fc.assert(property, { seed: 1, numRuns: 100 });
    });
  }
});
