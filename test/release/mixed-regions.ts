// A region on an earlier release and one on this build replicate, fail over and fail back.

import assert from "node:assert/strict";
import { join } from "node:path";
import { isDeepStrictEqual } from "node:util";
import { after, before, describe, it } from "mocha";
import { HoldfastClient } from "../../src/client/client.ts";
import { optionsFromEnvironment } from "../../src/client/environment.ts";
import { since } from "../../src/contract/feature-levels.ts";
import { holdfastProgram } from "../cli/run-holdfast.ts";
import { define, put as putting } from "../features/environments/shop.ts";
import { audience, ScriptedProvider } from "../support/scripted-provider.ts";
import { temporaryFolder, type TemporaryFolder } from "../support/temporary-folder.ts";
import { ownHost, startNodeForProvider, type InitializedNode } from "./initialized-node.ts";
import { primaryRegion, replicaRegion, runCli } from "./observations.ts";
import { hasReleasedCommit, releasedBuild, releases, type Version } from "./released-build.ts";
import { until } from "../support/waiting.ts";

type Region = typeof primaryRegion | typeof replicaRegion;

export function describeMixedRegions(version: Exclude<Version, "0.1.0">): void {
  for (const older of [primaryRegion, replicaRegion]) describeRegions(version, older);
}

function describeRegions(version: Version, older: string): void {
  const hasGrants = version !== "0.2.0";
  const searchesCopies = !["0.3.0", "0.4.0"].includes(version);
  const share = "access grant readers/app/ read lib/";
  const tooOld = new RegExp(`${older} does not support shares`);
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

    if (older === replicaRegion && version === "0.6.0") {
      it("reject the earlier release as a follower while a share exists", async () => {
        await holdfast(primaryRegion, share);
        const following = holdfast(primaryRegion, `region identities share ${replicaRegion}`);
        await assert.rejects(following, tooOld);
        const { Ticket } = await holdfast(primaryRegion, "region invite --standby");
        await assert.rejects(own(`region join ${String(Ticket)} --yes`), /upgrade_under_way/);
        await holdfast(primaryRegion, "access revoke readers/app/ lib/");
      });
    }

    it("share identities and replicate by a rule", async () => {
      await holdfast(primaryRegion, `region identities share ${replicaRegion}`);
      await put(primaryRegion, "first");
      await until("it follows", () =>
        holdfast(replicaRegion, "secret list").then(Boolean, () => false),
      );
      await holdfast(primaryRegion, `region protect --to ${replicaRegion}`);
      await untilHas(replicaRegion, "first");
    });

    if (older === replicaRegion && version === "0.6.0") {
      it("reject a share, which the earlier release would delete", async () => {
        await assert.rejects(holdfast(primaryRegion, share), tooOld);
      });
    }

    if (older === primaryRegion && version === "0.5.0") {
      it("doubt a rotated password, whose predecessor that release does not check", async () => {
        const options = optionsFromEnvironment(environmentOf(primaryRegion));
        using client = new HoldfastClient(options);
        const [principal, secretId] = ["user/lee", "cache/login"];
        await client.createSecret({ name: secretId, secretString: "first-4711" });
        await client.createPrincipal({ principal });
        await client.putGrant({ holder: principal, level: "read", prefix: "cache/" });
        const { token = "" } = await client.createToken({ principal });
        using leaver = new HoldfastClient({ ...options, token });
        await leaver.getSecretValue({ secretId });
        await client.rotateSecret({ secretId, rotationLambdaArn: "random-value" });
        using replica = new HoldfastClient(optionsFromEnvironment(environmentOf(replicaRegion)));
        await until("it has rotated", () =>
          replica
            .getSecretValue({ secretId, versionStage: "AWSPREVIOUS" })
            .then(Boolean, () => false),
        );

        const offboard = `access offboard ${principal}`;
        await assert.rejects(holdfast(replicaRegion, offboard), /earlier release.*cache\/login/);
        const { Verdict } = await holdfast(replicaRegion, `${offboard} --accept ${secretId}`);
        assert.equal(Verdict, "clear");
        // Its own region shows that the function is not one for Redis.
        const own = await runCli(
          holdfastProgram,
          offboard.split(" "),
          environmentOf(primaryRegion),
        );
        assert.equal(own["Verdict"], "clear");
      });

      it("reject a proposal in the earlier release, and do not apply it", async () => {
        for (const line of ["set -e app/ A=new --propose --reason why", "proposal list"]) {
          const result = runCli(holdfastProgram, line.split(" "), environmentOf(primaryRegion));
          await assert.rejects(result, /does not have proposals/);
        }
        await untilHas(primaryRegion, "first");
      });
    }

    if (hasGrants) {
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

        await access(
          `provider put company --issuer ${provider.issuer} --audience ${audience} --sso`,
        );
        await access("grant company:person/dana@example.com read app/");
        assert.ok(await readsIn(primaryRegion));
        await access("grant company:person/dana@example.com write app/");
        await until("she reads in the other region", () => readsIn(replicaRegion));
        const offboarding = access("offboard company:person/dana@example.com");
        await (older === primaryRegion || searchesCopies
          ? offboarding
          : assert.rejects(offboarding, /Copies between regions were not searched/));

        for (const region of nodes.keys()) assert.ok(!(await readsIn(region)), region);
      });
    }

    it("fail over", async () => {
      await nodes.get(primaryRegion)?.[Symbol.asyncDispose]();
      await holdfast(replicaRegion, `region failover --to ${replicaRegion} --yes`);
      await holdfast(replicaRegion, "access user create meanwhile");
      if (older === primaryRegion && version === "0.6.0") {
        await assert.rejects(holdfast(replicaRegion, share), /region_unreachable/);
      }
      await put(replicaRegion, "second");
      await start(primaryRegion);
      await untilHas(primaryRegion, "second");
      if (older === primaryRegion && version === "0.6.0") {
        await assert.rejects(holdfast(replicaRegion, share), tooOld);
      }
    });

    it("fail back, with the identities", async () => {
      await holdfast(replicaRegion, "region failback --yes");
      await holdfast(primaryRegion, "access user delete meanwhile");
      if (hasGrants && older === replicaRegion) {
        const provider = await holdfast(primaryRegion, "access provider describe company");
        assert.match(JSON.stringify(provider), /"TrustAddresses":false/);
      }
      await put(primaryRegion, "third");
      await untilHas(replicaRegion, "third");
    });

    if (releases[version].featureLevel >= since.environments) {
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
    }
  });
}
