// Runs every command of docs/operate/incidents.md, on the installed package.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { describe, it } from "mocha";
import { packageFolder } from "../../src/base/package-folder.ts";
import { type Machine } from "../support/server-machine.ts";
import { clientOf, useMachines } from "./server-machines.ts";
import { eventually } from "../support/waiting.ts";

const [leaver = [], value = [], serviceToken = [], credential = [], theft = [], ...others] =
  readFileSync(join(packageFolder(), "docs/operate/incidents.md"), "utf8")
    .split(/^## /m)
    .slice(1)
    .map((section) =>
      [...section.matchAll(/```sh\n([^]*?)\n *```/g)].flatMap(([, block = ""]) =>
        block.split("\n"),
      ),
    );

async function follow(machine: Machine, lines: readonly string[], before = ":") {
  const outputs: string[] = [];
  for (const line of lines) {
    const { code, stdout, stderr } = await machine.run(`${before}; ${line}`);
    assert.equal(code, Number(/exits with (\d)$/.exec(line)?.[1] ?? 0), line + stdout + stderr);
    outputs.push(stdout);
  }
  return outputs.join("");
}

describe("the incident runbooks", () => {
  const { region } = useMachines();

  it("work as written", async () => {
    const { first, server } = await region("--audit-archive archive");
    using admin = clientOf(first);
    const secretId = "prod/session-key";
    for (const name of ["prod/stripe", secretId]) {
      await admin.createSecret({ name, secretString: `value of ${name}` });
    }
    const untilRotated = (versions: number) =>
      eventually(async () => {
        const all = await admin.listSecretVersionIds({ secretId, includeDeprecated: true });
        const isPending = all.versions.some((each) => each.versionStages.join() === "AWSPENDING");
        return all.versions.length === versions && !isPending;
      });
    await admin.rotateSecret({ secretId, rotationLambdaArn: "random-value" });
    await untilRotated(2);
    const reader = async (principal: string) => {
      await admin.createPrincipal({ principal });
      await admin.putGrant({ holder: principal, level: "read", prefix: "prod/" });
      const { token, tokenId } = await admin.createToken({ principal });
      const get = `HOLDFAST_TOKEN=${token} holdfast secret get`;
      const read = () =>
        first.run(`${get} prod/stripe && ${get} ${secretId} --value-only > leaked.log`);
      assert.equal((await read()).code, 0);
      return { tokenId, read };
    };

    const alice = await reader("user/alice");
    const offboarded = await follow(first, leaver.slice(0, -1), "printf another > new-value");
    assert.match(offboarded, /prod\/stripe@[^]*rotation of prod\/session-key has started/);
    await untilRotated(3);
    assert.match(await follow(first, leaver.slice(-1)), /^0 open/m);
    assert.equal((await alice.read()).code, 1);

    await admin.reinstate({ who: "user/alice" });
    const preview = await first.run(leaver.at(-1) ?? "");
    assert.match(preview.stdout, /sign-in and sessions/);
    assert.equal(preview.code, 1);

    const deploy = { prefix: "shop/prod/", name: "deploy" };
    await admin.createServiceToken(deploy);
    assert.match(
      await follow(first, serviceToken),
      /old credential works until[^]*HOLDFAST_TOKEN=/,
    );
    await admin.revokeServiceToken(deploy);

    const ci = await reader("user/ci");
    assert.match(
      await follow(first, value),
      /leaked\.log:1: prod\/session-key AWSCURRENT[^]*Readers[^]*user\/alice[^]*grant read prod\/ to user\/ci/,
    );
    assert.match(
      await follow(first, credential, `ID=${ci.tokenId}`),
      /GetSecretValue .*user\/ci[^]*# Still in use[^]*prod\/stripe/,
    );
    assert.equal((await ci.read()).code, 1);

    const [backup = "", restore = "", source = "", ...rest] = theft;
    await follow(first, [backup], "cp holdfast/unseal.key old.key");
    await server.stop();
    delete first.environment["HOLDFAST_DEV"];
    await first.start(restore).ready();
    assert.match(await follow(first, rest, source), /secret\W+prod\/stripe/);
    const readers = "holdfast secret readers prod/stripe -o text";
    await follow(first, [`${readers} # exits with 1`, "holdfast secret get prod/stripe"], source);
    assert.match(
      await follow(first, [`${readers} --archive archive --archive new/audit`], source),
      /^user\/admin-\w+\t\S+\t1\t.*\nuser\/admin\t.*\tfalse\t[^]*^user\/alice\t\S+\t1\t/m,
    );
    assert.deepEqual(others, []);
  });
});
