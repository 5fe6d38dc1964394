// Three nodes restart, one stays away, and it is replaced as docs/operate/membership.md says.
import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { HoldfastClient } from "../../src/client/client.ts";
import { optionsFromEnvironment } from "../../src/client/environment.ts";
import { holdfastProgram, runHoldfast } from "../cli/run-holdfast.ts";
import { ThreeNodes } from "../release/three-nodes.ts";
import { until } from "../support/waiting.ts";

describe("a region that replaces a lost node", () => {
  it("serves every kind of call throughout", async () => {
    await using nodes = await ThreeNodes.found(holdfastProgram);
    const environment = nodes.environment([1, 2]);
    using client = new HoldfastClient(optionsFromEnvironment(environment));
    const holdfast = async (line: string, stdin?: string): Promise<string> => {
      const { exitCode, stdout, stderr } = await runHoldfast(line.split(" "), {
        environment,
        stdin,
      });
      assert.equal(exitCode, 0, `${line}: ${stdout}${stderr}`);
      return stdout;
    };
    await holdfast("key create --alias alias/app");
    const ciphertext = await holdfast("key encrypt alias/app", "text");
    let rounds = 0;
    /** Between them, these calls store something of every feature level. */
    const work = async (): Promise<void> => {
      const round = (rounds += 1);
      const [folder, user] = [`app-${round}/prod/`, `user/leaver-${round}`];
      assert.equal(await holdfast("key decrypt", ciphertext), "text");
      await holdfast(`set A=${round} -e ${folder} --yes`);
      await holdfast(`env create app-${round}/dev/ --include ${folder} --share --yes`);
      assert.equal((await holdfast(`get A -e app-${round}/dev/`)).trim(), String(round));
      await holdfast(`history -e ${folder}`);
      await holdfast(`secret create app-${round}/key --value-stdin`, "first");
      await holdfast(`secret rotate app-${round}/key --function random-value`);
      await holdfast(`token create ci -e app-${round}/dev/`);
      await holdfast(`access create ${user}`);
      await holdfast(`access grant ${user} own app-${round}/`);
      await holdfast("sync list");
      // The command would also search the lost node's audit log, and report that as a gap.
      await client.offboard({ who: user });
    };
    await Promise.all([1, 2, 3].map((index) => nodes.stop(index)));
    await Promise.all([1, 2].map((index) => nodes.start(index, holdfastProgram).ready()));
    await work();

    const added = JSON.parse(await holdfast("cluster add n4 --learner -o json")) as {
      Token: string;
    };
    let isReplaced = false;
    const replace = async (): Promise<void> => {
      await nodes.start(4, holdfastProgram, added.Token).ready();
      await work();
      await holdfast("cluster replace us-east-1-n3 n4");
    };
    const replacing = replace().finally(() => (isReplaced = true));
    const working = until("the node is replaced", () => work().then(() => isReplaced));
    await Promise.all([replacing, working]);

    await work();
    assert.match(await holdfast("cluster members"), /n4\W+voter/);
  });
});
