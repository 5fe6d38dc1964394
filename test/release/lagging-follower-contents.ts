// Three nodes of 0.2.0, at feature level 13. The third is down while the others commit one change
// of each kind that later levels apply differently.
import { cpSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { optionsFromEnvironment } from "../../src/client/environment.ts";
import { temporaryFolder } from "../support/temporary-folder.ts";
import { until } from "../support/waiting.ts";
import { startNode, startNodeForProvider } from "./initialized-node.ts";
import { primaryRegion, replicaRegion, runCli } from "./observations.ts";
import type { ReleasedBuild } from "./released-build.ts";

/** Leaves each node's data directory in `home`, under the node's ID. */
export async function writeLaggingFollower(released: ReleasedBuild, home: string): Promise<object> {
  await using folder = await temporaryFolder();
  const directory = (index: number) => join(folder.path, String(index));
  const at = (index: number) => ["--advertise", `127.0.210.${index}`];
  const init = (index: number, region: string) =>
    startNodeForProvider(released.cli, directory(index), [
      "init",
      `--region=${region}`,
      ...at(index),
    ]);
  let observed: object;
  {
    await using first = await init(1, primaryRegion);
    await using other = await init(4, replicaRegion);
    const tokens = readFileSync(join(directory(1), "join-tokens"), "utf8").split("\n");
    const joinNode = (index: number) =>
      startNode(released.cli, directory(index), ["join", tokens[index - 2] ?? "", ...at(index)]);
    await using _second = await joinNode(2);
    await using third = await joinNode(3);
    using here = new released.HoldfastClient(optionsFromEnvironment(first.environment()));
    const { HOLDFAST_TOKEN = "" } = first.environment();
    const asFollower = { ...other.environment(), HOLDFAST_TOKEN };
    using there = new released.HoldfastClient(optionsFromEnvironment(asFollower));
    const cli = (line: string) => runCli(released.cli, line.split(" "), first.environment());
    const otherCli = (line: string) => runCli(released.cli, line.split(" "), other.environment());
    const has = (secretId: string) => here.describeSecret({ secretId }).then(Boolean, () => false);
    await until("all three are voters at level 13", async () => {
      const { members } = await here.status();
      return (
        members.filter((one) => one.standing === "voter" && one.featureLevel === 13).length > 2
      );
    });
    await otherCli(`region join ${String((await cli("region invite"))["Ticket"])}`);
    await otherCli(`region identities follow ${primaryRegion} --yes`);
    await cli(`region identities share ${replicaRegion}`);
    await until("it follows", () => there.listSecrets({}).then(Boolean, () => false));
    await runCli(released.cli, ["region", "protect", "--to", primaryRegion], asFollower);
    await cli("webhook create hook --url http://127.0.210.9:9/");
    await third[Symbol.asyncDispose]();
    const { clusterId, appliedIndex } = await here.status();
    observed = { clusterId, stoppedAt: appliedIndex };

    for (const name of ["moved", "deleted"]) {
      await there.createSecret({ name, secretString: "one" });
      await until(`${name} has arrived`, () => has(name));
    }
    await there.putSecretValue({ secretId: "moved", secretString: "two" });
    await there.deleteSecret({ secretId: "deleted", forceDeleteWithoutRecovery: true });
    await until("the replica is gone", async () => !(await has("deleted")));
    await runCli(
      released.cli,
      ["region", "switchover", "--to", primaryRegion, "--yes"],
      asFollower,
    );
    await here.putSecretValue({ secretId: "moved", secretString: "three" });
    await cli(`region protect --to ${replicaRegion} --prefix purged`);
    const put = (name: string) => ({ name, action: "put", versions: [{ secretString: "one" }] });
    await here.changeSecrets({ changes: [put("kept"), put("purged")] });
    const Statement = {
      Effect: "Allow",
      Principal: { AWS: "arn:aws:iam::000000000000:user/admin" },
      Action: "secretsmanager:GetSecretValue",
      Resource: "*",
    };
    const resourcePolicy = JSON.stringify({ Version: "2012-10-17", Statement: [Statement] });
    await here.putResourcePolicy({ secretId: "purged", resourcePolicy });
    await until("it has a replica", () =>
      there.describeSecret({ secretId: "purged" }).then(Boolean, () => false),
    );
    await here.deleteSecret({ secretId: "purged", forceDeleteWithoutRecovery: true });
    await cli(`region switchover --to ${replicaRegion} --yes`);
  }
  for (const index of [1, 2, 3]) {
    const target = join(home, `${primaryRegion}-n${index}`);
    cpSync(join(directory(index), "data"), target, { recursive: true });
  }
  return observed;
}
