// Where the grammar of logins and a real driver both read a text, they must read the same login.
// Nothing here connects. SEEDS=50 runs more seeds, and SEED=7 runs one.
import assert from "node:assert/strict";
import { after, before, describe, it } from "mocha";
import { connectionIn } from "../../../../src/contract/login-grammar.ts";
import { seeds } from "../../../features/environments/oracle/generator.ts";
import { Random } from "../../../nemesis/random.ts";
import { startDrivers, type Drivers, type Fields } from "./drivers.ts";
import { forms, inputOf, literalVariables, variablesIn, type Form } from "./forms.ts";
import { awkwardPasswords } from "./generator.ts";

const plain = { host: "127.0.0.1", port: "1234", user: "app", password: "pw", database: "1" };
const pieces = [
  "@127.0.0.1",
  ...Array.from(" '\"\\;:=&?#/+%,{}()[]$é\u00a0"),
  ...["%41", "%2F", "%20", "%25", "%C3%A9", "''", '""', "a", "b", "c"],
] as const;

/** The grammar rejects these forms, because they name a part twice. */
const ambiguous = ["a port in the query (postgres)", "a repeated keyword (postgres)"];

/** One part is awkward, and half of the time it is not encoded. */
function textOf(form: Form, random: Random): string {
  const awkward = random.one(["password", "password", "user", "database"]);
  const value = random.isTrue(0.1)
    ? random.one(["", ...awkwardPasswords])
    : Array.from({ length: random.between(1, 4) }, () => random.one(pieces)).join("");
  const variables = variablesIn(form, "", (part, encode) => {
    // Redis numbers its databases.
    if (part !== awkward || (part === "database" && form.engine === "redis")) return plain[part];
    return random.isTrue(0.5) ? encode(value) : value;
  });
  return inputOf(form, "", variables)?.[0] ?? "";
}

describe("the grammar of logins, judged by real drivers", () => {
  let drivers: Drivers | undefined;

  before(async function () {
    drivers = await startDrivers(this);
  });
  after(() => drivers?.[Symbol.dispose]());

  async function read({ driver, engine }: Form, text: string): Promise<Fields | undefined> {
    try {
      return await drivers?.[driver].parse(engine, [text]);
    } catch (error) {
      // The driver's process has ended, which is no verdict on the text.
      if (error instanceof assert.AssertionError) throw error;
      return undefined;
    }
  }

  /** Undefined if either rejects the text. The spans must also be where the driver reads. */
  async function differences(form: Form, text: string): Promise<string[] | undefined> {
    const ours = connectionIn(text);
    const theirs = ours && (await read(form, text));
    if (ours === undefined || theirs === undefined) return undefined;
    const pairs: [unknown, unknown][] = [
      [ours.endpoints, [{ host: theirs.host, port: Number(theirs.port) || undefined }]],
      [ours.password?.value ?? "", theirs.password],
    ];
    // A driver has defaults for these two.
    if (ours.user?.value) pairs.push([ours.user.value, theirs.user]);
    if (ours.database) pairs.push([ours.database, theirs.database]);
    for (const part of ["user", "password"] as const) {
      const span = ours[part];
      if (span === undefined) continue;
      const next = await read(form, `${text.slice(0, span.start)}N-e.w_1${text.slice(span.end)}`);
      const database = ours.database ? theirs.database : next?.database;
      pairs.push([{ ...theirs, database, [part]: "N-e.w_1" }, next]);
    }
    return pairs
      .map((pair) => pair.map((each) => JSON.stringify(each)))
      .filter(([expected, actual]) => expected !== actual)
      .map(([expected, actual]) => `${text} has ${expected}, but the driver reads ${actual}`);
  }

  for (const form of forms.filter(({ templates }) => !("PASSWORD" in templates))) {
    it(`agrees on the form of ${form.name}`, async () => {
      const [ordinary = ""] = inputOf(form, "", literalVariables(form, "", plain)) ?? [];
      const { host, password } =
        (await drivers?.[form.driver].parse(form.engine, [ordinary])) ?? {};
      assert.deepEqual([host, password], [plain.host, plain.password]);
      const texts = seeds(2).flatMap((seed) => {
        const random = new Random(seed);
        return Array.from({ length: 200 }, () => textOf(form, random));
      });
      const compared: string[][] = [];
      for (const text of new Set(texts)) {
        const found = await differences(form, text);
        if (found !== undefined) compared.push(found);
      }

      const shortestFirst = compared.flat().sort((a, b) => a.length - b.length);
      assert.equal(shortestFirst.length, 0, shortestFirst.slice(0, 8).join("\n"));
      if (ambiguous.includes(form.name)) assert.equal(connectionIn(ordinary), undefined);
      else assert.ok(compared.length > texts.length / 10, `${compared.length} were compared`);
    });
  }
});
