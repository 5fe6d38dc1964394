import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { nameOf, parseReference, parseTemplate } from "../../src/contract/references.ts";
import { Resolver } from "../../src/client/resolver.ts";
import { arnOf, refused, ScriptedRegion } from "./scripted-region.ts";

const arn = arnOf("prod/db");

function regionWith(values: Readonly<Record<string, string>>): ScriptedRegion {
  const region = new ScriptedRegion();
  for (const [name, value] of Object.entries(values)) region.put(name, "v1", value);
  return region;
}

async function rendered(text: string, region: ScriptedRegion): Promise<string> {
  const resolver = new Resolver({
    getSecretValue: (request) => region.getSecretValue(request),
    getEnvironment: () => assert.fail("A reference within its folder needs no environment"),
  });
  return (await resolver.render(parseTemplate(text, "the test"))).toString();
}

describe("references", () => {
  it("have a short form and ECS's", () => {
    const texts = [
      "prod/db",
      "prod/db#a:b#c",
      arn,
      `${arn}#k`,
      `${arn}:k::`,
      `${arn}::OLD:`,
      `${arn}:::v1`,
    ];

    assert.deepEqual(
      texts.map((text) => nameOf(parseReference(text))),
      ["prod/db", "prod/db#a:b#c", arn, `${arn}#k`, `${arn}#k`, `${arn} (OLD)`, `${arn} (v1)`],
    );
    assert.equal(parseReference(`${arn}::OLD:`).versionStage, "OLD");
    assert.equal(parseReference(`${arn}:::v1`).versionId, "v1");
    for (const text of ["", "db#", "a b", "db:k::", `${arn}:k`, `${arn}:k:`, `${arn}:k:::`]) {
      assert.throws(() => parseReference(text), { name: "ResolveError" }, text);
    }
  });

  it("have CloudFormation's form", () => {
    const parsed = (rest: string): unknown =>
      parseTemplate(`{{resolve:secretsmanager:${rest}}}`, "the test").map((part) =>
        typeof part === "string" ? part : nameOf(part),
      );

    assert.deepEqual(parsed("db"), ["db"]);
    assert.deepEqual(parsed("db::::"), ["db"]);
    assert.deepEqual(parsed(`${arn}:SecretString:k:OLD`), [`${arn}#k (OLD)`]);
    assert.throws(() => parsed("db:SecretBinary"), /Malformed reference/);
  });

  it("are reported by position when malformed, without their text", () => {
    for (const text of [
      "{{holdfast:hunter2 x}}",
      "{{holdfast:hunter2\n}}",
      "{{holdfast:a|hunter2}}",
    ]) {
      assert.throws(
        () => parseTemplate(`\n ${text}`, "the test"),
        ({ message }: Error) =>
          message.includes("line 2, column 2") && !message.includes("hunter2"),
      );
    }
  });

  it("leave other braces alone, and can be escaped", async () => {
    const text = "{{ .Values.x }} {{resolve:ssm:p}} ${X} {{{holdfast:a}}} {{!holdfast:a}}\r\n";

    assert.equal(
      await rendered(text, regionWith({ a: "$&" })),
      "{{ .Values.x }} {{resolve:ssm:p}} ${X} {$&} {{holdfast:a}}\r\n",
    );
  });

  it("apply filters", async () => {
    const text = ["json", "url", "shell", "base64"].map((name) => `{{ holdfast:a | ${name} }}`);

    assert.deepEqual((await rendered(text.join("\n"), regionWith({ a: `p"@'é` }))).split("\n"), [
      String.raw`"p\"@'é"`,
      "p%22%40%27%C3%A9",
      String.raw`'p"@'\''é'`,
      "cCJAJ8Op",
    ]);
  });

  it("are followed inside JSON, which stays valid and otherwise as written", async () => {
    const app =
      '{ "id": 12345678901234567890, "user": "u", "url": "{{holdfast:f/app#user}}:{{holdfast:f/pw}}" }';
    const region = regionWith({ "f/app": app, "f/pw": 'a"\\\n' });

    assert.equal(
      await rendered("{{holdfast:f/app}} {{holdfast:f/app#id}}", region),
      String.raw`{ "id": 12345678901234567890, "user": "u", "url": "u:a\"\\\n" } 12345678901234567890`,
    );
    assert.deepEqual(region.asked, ["f/app", "f/pw"]);
  });

  it("need permission only for what the chosen key refers to", async () => {
    const region = regionWith({ "f/app": '{"open":"x","closed":"{{holdfast:f/other}}"}' });
    region.set("f/other", refused("access_denied"));

    assert.equal(await rendered("{{holdfast:f/app#open}}", region), "x");
    await assert.rejects(rendered("{{holdfast:f/app#closed}}", region), {
      code: "access_denied",
      message: /^Cannot resolve f\/app#closed -> f\/other: /,
    });
  });

  it("fail for a missing key, and for a key of what is not JSON", async () => {
    const region = regionWith({ "f/a": '{"k":1}', "f/b": "text" });

    await assert.rejects(rendered("{{holdfast:f/a#constructor}}", region), /no such key/);
    await assert.rejects(rendered("{{holdfast:f/b#k}}", region), /not a JSON object/);
  });

  it("reach only its own keys from a secret that is in no folder", async () => {
    const region = regionWith({ a: '{"k":"1","own":"{{holdfast:a#k}}","other":"{{holdfast:b}}"}' });

    assert.equal(await rendered("{{holdfast:a#own}}", region), "1");
    await assert.rejects(rendered("{{holdfast:a#other}}", region), /a is in no folder/);
    assert.ok(!region.asked.includes("b"));
  });

  it("reach a leased login, unless the resolver is one of get or export", async () => {
    const region = regionWith({ "f/USER": "{{holdfast:./db#username}}" });
    region.put("f/db", "lease-abcdefg-9000000000-0000000001", '{"username":"hf_1"}');
    const source = {
      getSecretValue: region.getSecretValue.bind(region),
      getEnvironment: () => assert.fail(),
    };

    assert.equal(await rendered("{{holdfast:f/USER}}", region), "hf_1");
    const strict = new Resolver(source, "environment", "reject");
    await assert.rejects(strict.render([{ secretId: "f/USER" }]), /that secret is leased/);
  });

  it("name a cycle", async () => {
    const region = regionWith({ "f/a": "{{holdfast:f/b#k}}", "f/b": '{"k":"{{holdfast:f/a}}"}' });

    await assert.rejects(rendered("{{holdfast:f/a}}", region), /f\/a -> f\/b#k -> f\/a: .* cycle/);
  });

  it("nest 8 deep and expand to 16 MiB, and no further", async () => {
    const chain = (copies: number): ScriptedRegion => {
      const links = Array.from(
        { length: 9 },
        (_, at) => [`f/s${at}`, `{{holdfast:f/s${at + 1}}}`.repeat(copies)] as const,
      );
      return regionWith({ ...Object.fromEntries(links), "f/s9": "end" });
    };

    assert.equal(await rendered("{{holdfast:f/s1}}", chain(1)), "end");
    await assert.rejects(
      rendered("{{holdfast:f/s1}}{{holdfast:f/s0}}", chain(1)),
      /more than 8 deep/,
    );
    await assert.rejects(rendered("{{holdfast:f/s1}}", chain(100)), /more than 16777216 bytes/);
  });
});
