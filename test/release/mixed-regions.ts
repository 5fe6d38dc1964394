// A region on the previous release and one on this build replicate, fail over and fail back.

import assert from "node:assert/strict";
import { join } from "node:path";
import { isDeepStrictEqual } from "node:util";
import { after, before, describe, it } from "mocha";
import { HoldfastClient } from "../../src/client/client.ts";
import { optionsFromEnvironment } from "../../src/client/environment.ts";
import { holdfastProgram } from "../cli/run-holdfast.ts";
import { define, put as putting } from "../features/environments/shop.ts";
import { audience, ScriptedProvider } from "../support/scripted-provider.ts";
import { temporaryFolder, type TemporaryFolder } from "../support/temporary-folder.ts";
import { ownHost, startNodeForProvider, type InitializedNode } from "./initialized-node.ts";
import { primaryRegion, replicaRegion, runCli } from "./observations.ts";
import { hasReleasedCommit, releasedBuild, type Version } from "./released-build.ts";
import { until } from "../support/waiting.ts";

type Region = typeof primaryRegion | typeof replicaRegion;

export function describeMixedRegions(version: Version): void {
  for (const older of [primaryRegion, replicaRegion]) describeRegions(version, older);
}

function describeRegions(version: Version, older: string): void {
  describe(`two regions, of which ${older} runs ${version}`, function () {
    this.bail(true);
    const nodes = new Map<Region, InitializedNode>();
    let folder: TemporaryFolder | undefined;
    let released: string;
    let HOLDFAST_TOKEN: string;

    const cliOf = (region: Region): string => (region === older ? released : holdfastProgram);
    const environmentOf = (region: Region) => ({
      ...nodes.get(region)?.environment(),
      HOLDFAST_TOKEN,
    });
    const holdfast = (region: Region, line: string) =>
      runCli(cliOf(region), line.split(" "), environmentOf(region));
    const own = (line: string) =>
      runCli(cliOf(replicaRegion), line.split(" "), nodes.get(replicaRegion)?.environment());

    async function start(region: Region): Promise<void> {
      const host = ownHost(region === primaryRegion ? 21 : 22);
      const init = ["init", "--region", region, "--advertise", host];
      nodes.set(
        region,
        await startNodeForProvider(cliOf(region), join(folder?.path ?? "", region), init),
      );
    }

    async function put(region: Region, secretString: string): Promise<void> {
      using client = new HoldfastClient(optionsFromEnvironment(environmentOf(region)));
      const changes = ["app/a", "app/b"].map((name) => ({
        name,
        action: "put",
        versions: [{ secretString }],
      }));
      await client.changeSecrets({ changes });
    }

    async function untilHas(region: Region, expected: string): Promise<void> {
      using client = new HoldfastClient(optionsFromEnvironment(environmentOf(region)));
      const has = async (secretId: string) =>
        (await client.getSecretValue({ secretId }).catch(() => undefined))?.secretString ===
        expected;
      await until(`${region} has ${expected}`, async () => (await has("app/a")) && has("app/b"));
    }

    before(async function () {
      if (!hasReleasedCommit(version)) {
        console.warn(`      not run: the commit of ${version} is missing: git fetch --unshallow`);
        this.skip();
      }
      ({ cli: released } = await releasedBuild(version));
      folder = await temporaryFolder();
      await Promise.all([start(primaryRegion), start(replicaRegion)]);
      HOLDFAST_TOKEN = nodes.get(primaryRegion)?.environment()["HOLDFAST_TOKEN"] ?? "";
    });

    after(async () => {
      for (const node of nodes.values()) await node[Symbol.asyncDispose]();
      await folder?.[Symbol.asyncDispose]();
    });

    it("link", async () => {
      const { Ticket } = await holdfast(primaryRegion, "region invite");
      await own(`region join ${String(Ticket)}`);
      await own(`region identities follow ${primaryRegion} --yes`);
    });

    it("share identities and replicate by a rule", async () => {
      await holdfast(primaryRegion, `region identities share ${replicaRegion}`);
      await put(primaryRegion, "first");
      await until("it follows", () =>
        holdfast(replicaRegion, "secret list").then(Boolean, () => false),
      );
      await holdfast(primaryRegion, `region protect --to ${replicaRegion}`);
      await untilHas(replicaRegion, "first");
    });

    it("share a person's grant, and their offboarding", async () => {
      await using provider = await ScriptedProvider.start();
      const access = (line: string) => holdfast(primaryRegion, `access ${line}`);
      const token = { sub: "00u1", email: "dana@example.com", email_verified: true };
      const readsIn = async (region: Region): Promise<boolean> => {
        const signedIn = await provider.signIn(environmentOf(region), { token });
        const environment = { ...environmentOf(region), HOLDFAST_TOKEN: signedIn };
        const read = runCli(cliOf(region), ["secret", "get", "app/a"], environment);
        return read.then(Boolean, () => false);
      };

      await access(`provider put company --issuer ${provider.issuer} --audience ${audience} --sso`);
      await access("grant company:person/dana@example.com read app/");
      assert.ok(await readsIn(primaryRegion));
      await access("grant company:person/dana@example.com write app/");
      await until("she reads in the other region", () => readsIn(replicaRegion));
      // She has read a value, so today's command reports an open checklist with its exit code.
      const offboarding = access("offboard company:person/dana@example.com");
      await (older === primaryRegion ? offboarding : assert.rejects(offboarding, { code: 4 }));

      for (const region of nodes.keys()) assert.ok(!(await readsIn(region)), region);
    });

    it("fail over", async () => {
      await nodes.get(primaryRegion)?.[Symbol.asyncDispose]();
      await holdfast(replicaRegion, `region failover --to ${replicaRegion} --yes`);
      await holdfast(replicaRegion, "access create user/meanwhile");
      await put(replicaRegion, "second");
      await start(primaryRegion);
      await untilHas(primaryRegion, "second");
    });

    it("fail back, with the identities", async () => {
      await holdfast(replicaRegion, "region failback --yes");
      await holdfast(primaryRegion, "access delete user/meanwhile");
      const provider = await holdfast(primaryRegion, "access provider show company");
      assert.match(JSON.stringify(provider), /"TrustAddresses":false/);
      await put(primaryRegion, "third");
      await untilHas(replicaRegion, "third");
    });

    it("end equal after a failover that loses a batch in an environment", async () => {
      const clientOf = (region: Region) =>
        new HoldfastClient(optionsFromEnvironment(environmentOf(region)));
      const valuesIn = async (region: Region): Promise<unknown> => {
        using client = clientOf(region);
        return await client.getSecretValue({ secretId: "shop/" }).then(
          ({ secretString = "" }) => JSON.parse(secretString) as unknown,
          () => `unreadable in ${region}`,
        );
      };
      const untilEqual = () =>
        until("the environments are equal", async () =>
          isDeepStrictEqual(await valuesIn(primaryRegion), await valuesIn(replicaRegion)),
        );
      using primary = clientOf(primaryRegion);
      await primary.changeSecrets({
        changes: [define("shop/"), putting("shop/OLD"), putting("shop/KEPT", "replicated")],
      });
      await untilEqual();
      await nodes.get(replicaRegion)?.[Symbol.asyncDispose]();
      await primary.changeSecrets({
        changes: [
          putting("shop/NEW"),
          putting("shop/KEPT", "lost"),
          { name: "shop/OLD", action: "delete" },
        ],
      });
      await nodes.get(primaryRegion)?.[Symbol.asyncDispose]();
      await start(replicaRegion);

      await holdfast(replicaRegion, `region failover --to ${replicaRegion} --yes`);
      assert.deepEqual(await valuesIn(replicaRegion), { KEPT: "replicated", OLD: "text" });
      await put(replicaRegion, "fourth");
      await start(primaryRegion);
      await untilHas(primaryRegion, "fourth");
      await holdfast(replicaRegion, "region failback --yes");

      await put(primaryRegion, "fifth");
      await untilHas(replicaRegion, "fifth");
      await untilEqual();
      assert.match(JSON.stringify(await valuesIn(primaryRegion)), /"KEPT":"replicated"/);
    });
  });
}
