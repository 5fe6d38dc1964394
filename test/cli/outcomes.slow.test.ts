// Exit code 0 means that the intent was carried out, and an ordinary use does not break.
import assert from "node:assert/strict";
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, describe, it } from "mocha";
import { sendRequest } from "../../src/base/outbound-http.ts";
import { ScriptedProvider } from "../support/scripted-provider.ts";
import { hangMs } from "../support/waiting.ts";
import { startDevNode, type DevNode } from "./dev-node.ts";
import { runHoldfast, type Run } from "./run-holdfast.ts";

describe("what a command says", () => {
  let node: DevNode;
  let provider: ScriptedProvider;
  const run = (line: string, token?: string): Promise<Run> =>
    runHoldfast(line.split(" "), {
      environment: { ...node.environment, ...(token && { HOLDFAST_TOKEN: token }) },
    });
  const signIn = (sub: string, email: string, groups: string[] = []): Promise<string> =>
    provider.signIn(node.environment, { token: { sub, email, email_verified: true, groups } });

  async function tokenOf(name: string): Promise<string> {
    await node.holdfast(`access create user/${name}`);
    return (await node.client.createToken({ principal: `user/${name}` })).token ?? "";
  }

  before(async () => {
    [node, provider] = await Promise.all([startDevNode(), ScriptedProvider.start()]);
    await node.holdfast(
      `access provider put company --issuer ${provider.issuer} --audience holdfast --sso`,
    );
    await node.holdfast("secret set shop/dev/db password=Leaked-Passw0rd-4711");
    await node.holdfast("secret set shop/prod/db password=Another-Passw0rd-4711");
    await node.holdfast("access grant company:group/staff list shop/");
  });
  after(async () => {
    await node[Symbol.asyncDispose]();
    await provider[Symbol.asyncDispose]();
  });

  it("is incomplete for a doctor whose checks could not run", async () => {
    const { exitCode, stdout } = await run("doctor -o json", await tokenOf("monitor"));

    const { Healthy, Verdict } = JSON.parse(stdout) as Record<string, unknown>;
    assert.deepEqual([exitCode, Healthy, Verdict], [1, false, "incomplete"]);
  });

  it("fails for an export or a list of rotations that may lack secrets", async () => {
    const token = await tokenOf("reader");
    await node.holdfast("access grant reader read shop/dev/");

    const lines = ["export - --format json --prefix shop/", "rotation list"];
    const partial = await Promise.all(lines.map((line) => run(line, token)));
    const whole = await run("export - --format json --prefix shop/dev/", token);

    assert.deepEqual(
      [...partial, whole].map(({ exitCode }) => exitCode),
      [1, 1, 0],
    );
    assert.match(partial[0]?.stdout ?? "", /Leaked-Passw0rd/);
  });

  it("is complete for a doctor with the operator's policy", async () => {
    const token = await tokenOf("on-call");
    await node.holdfast("access policy attach operator on-call");

    assert.doesNotMatch((await run("doctor", token)).stdout, /you lack the permission/);
  });

  it("fails for a comparison with a folder that is mistyped or hidden", async () => {
    const token = await tokenOf("comparer");
    await node.holdfast("access grant comparer read shop/dev/");

    const mistyped = await run("diff shop/dev/ shop/prd/");
    const hidden = await run("diff shop/dev/ shop/prod/", token);

    assert.deepEqual([mistyped.exitCode, hidden.exitCode], [1, 1]);
    assert.match(mistyped.stderr, /shop\/prd\/ matches no secret. Did you mean shop\/prod\/\?/);
    assert.equal((await run("diff shop/dev/ shop/prod/")).exitCode, 0);
  });

  it("says once that a comparison could not read values, and gives a script each error", async () => {
    const token = await tokenOf("lister");
    await node.holdfast("access grant lister list shop/");

    const table = await run("diff shop/dev/ shop/prod/ -o table", token);
    const rows = await run("diff shop/dev/ shop/prod/ -o text", token);

    assert.equal(table.exitCode, 1);
    assert.match(table.stdout, /unreadable │\n└.*\nYou may not read the values that are marked/);
    assert.doesNotMatch(table.stdout, /not authorized/);
    assert.match(rows.stdout, /^db\t.*unreadable\t.*not authorized/m);
  });

  it("takes the ARN of a secret for no mistyped folder", async () => {
    await tokenOf("by-arn");
    const { arn } = await node.client.describeSecret({ secretId: "shop/dev/db" });

    const { exitCode, stderr } = await run(`access grant by-arn read ${arn}`);

    assert.deepEqual([exitCode, stderr], [0, ""]);
  });

  it("says that a name is a folder, and deletes nothing", async () => {
    const { exitCode, stderr } = await run("secret delete shop/dev --permanently");

    assert.equal(exitCode, 1);
    assert.match(stderr, /shop\/dev\/ is a folder: "holdfast secret list shop\/dev\/"/);
  });

  it("offers no near match that the caller may not list", async () => {
    const token = await tokenOf("guesser");
    await node.holdfast("access grant guesser read shop/dev/");

    const [own, other] = [
      await run("secret get shop/dev/dbb", token),
      await run("list -e shop/prodd/", token),
    ];

    assert.match(own.stderr, /Did you mean shop\/dev\/db\?/);
    assert.doesNotMatch(other.stderr, /shop\/prod\//);
  });

  it("scans a checkout that lies below a folder with an excluded name", async () => {
    const checkout = join(node.folder, "build/shop");
    mkdirSync(join(checkout, "build"), { recursive: true });
    for (const file of ["app.conf", "build/app.conf"]) {
      writeFileSync(join(checkout, file), "Leaked-Passw0rd-4711");
    }

    const found = await run(`scan ${checkout} --exclude build`);
    const none = await run(`scan ${checkout} --exclude *.conf`);

    assert.equal(found.stdout.match(/app\.conf:1: /g)?.length, 1, found.stdout);
    assert.deepEqual([none.exitCode, /Verdict: (.*)/.exec(none.stdout)?.[1]], [1, "incomplete"]);
  });

  it("keeps a workload's way in when it is bound again, or to another role", async () => {
    await node.holdfast("access create role/shop");
    await node.holdfast("access create role/other");
    const bind = (role: string) => run(`access provider bind company ${role} --claim sub=pod`);

    const codes = [await bind("shop"), await bind("shop"), await bind("other")];
    const pod = await run("access whoami", await provider.jwt({ sub: "pod" }));

    assert.deepEqual(
      codes.map(({ exitCode }) => exitCode),
      [0, 0, 1],
    );
    assert.match(
      codes[2]?.stderr ?? "",
      /"holdfast access provider unbind company role\/shop --id \w+"/,
    );
    assert.match(pod.stdout, /role\/shop/);
  });

  it("takes an address or a bare name, unless it is ambiguous", async () => {
    const dana = await signIn("s-dana", "dana@example.com", ["staff", "support"]);
    await node.holdfast("access create group/support");

    const person = await run("access grant Dana@example.com read shop/dev/");
    const group = await run("access grant staff list other/");
    const twice = await run("access grant support read shop/");
    const typo = await run("access grant dana@exmaple.com read shop/");

    assert.match(person.stdout, /^company:person\/dana@example.com may read/);
    assert.equal((await run("secret get shop/dev/db", dana)).exitCode, 0);
    assert.match(group.stdout, /^company:group\/staff may list/);
    assert.match(twice.stderr, /ambiguous. Write group\/support or company:group\/support/);
    assert.match(typo.stderr, /Did you mean company:person\/dana@example.com\?/);
  });

  it("grants to an address that resembles a colleague's, and mentions the colleague", async () => {
    await signIn("s-nora", "nora@example.com", ["staff"]);

    const { exitCode, stdout, stderr } = await run("access grant nroa@example.com read shop/dev/");

    assert.equal(exitCode, 0);
    assert.match(stdout, /^company:person\/nroa@example.com may read/);
    assert.match(stderr, /Nobody has signed in as .* Did you mean/);
  });

  it("tells a person their groups, their folders and the end of their session", async () => {
    const token = await signIn("s-omar", "omar@example.com", ["staff"]);

    const table = await run("whoami", token);
    const json = JSON.parse((await run("whoami -o json", token)).stdout) as Record<string, unknown>;

    assert.match(table.stdout, /Groups +│ company:group\/staff /);
    assert.match(table.stdout, /list shop\/ \(company:group\/staff\)/);
    assert.ok(Date.parse(String(json["SessionEndDate"])) > Date.now());
    assert.deepEqual((json["Grants"] as object[]).at(-1), {
      Prefix: "shop/",
      Level: "list",
      Group: "company:group/staff",
    });
  });

  it("takes a subject that begins with a hyphen", async () => {
    for (const start of ["-Vx", "-oX", "--X"]) {
      const [subject, address] = [start + "A".repeat(40), `kim${start}@example.com`.toLowerCase()];
      await signIn(`first${start}`, address, ["staff"]);
      await signIn(subject, address, ["staff"]);

      const { stdout, stderr } = await run(`access reassign ${address} ${subject} -o text`);

      assert.ok(stdout.includes(`now names the subject ${subject}.`), stdout + stderr);
    }
  });

  it("ignores the query of a probe", async () => {
    const {
      AWS_ENDPOINT_URL_STS: origin,
      HOLDFAST_CA_FILE: file = "",
      HOLDFAST_TOKEN: token,
    } = node.environment;
    const request = {
      ca: readFileSync(file, "utf8"),
      signal: AbortSignal.timeout(hangMs),
      maxBytes: 1 << 20,
    };

    for (const path of ["/metrics?format=prometheus", "/readyz?verbose", "/healthz?t=1"]) {
      const headers = { authorization: `Bearer ${token}` };
      assert.equal(
        (await sendRequest(`${origin}${path}`, { ...request, headers })).status,
        200,
        path,
      );
    }
  });

  it("fails to follow a region that does not share, and does not advise a link with itself", async () => {
    await using other = await startDevNode({ region: "eu-west-1" });
    const token = (await node.holdfast("region invite")).trim();

    const joined = await runHoldfast(["region", "join", token, "--follow", "--yes"], other);
    const followed = await runHoldfast(
      ["region", "identities", "follow", "us-east-1", "--yes"],
      other,
    );
    const own = await run("region switchover --to us-east-1 --yes");

    assert.equal(joined.exitCode, 1);
    assert.match(joined.stderr, /Run "holdfast region identities share eu-west-1" there/);
    assert.equal(followed.exitCode, 0);
    assert.match(followed.stderr, /Warning: us-east-1 does not share its identities/);
    assert.match(own.stderr, /us-east-1 is the region that got this request/);
    assert.doesNotMatch(own.stderr, /invite/);
  });
});
