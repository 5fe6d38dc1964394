// Restoring with `holdfast server restore` and `backup restore-secret`, after a region is lost.
import assert from "node:assert/strict";
import { X509Certificate } from "node:crypto";
import { describe, it } from "mocha";
import { policyText } from "../core/access/example-policy.ts";
import { clientOf, fails, useMachines } from "./server-machines.ts";
import { eventually } from "../support/waiting.ts";

describe("the backup of a lost region", () => {
  const { machine, region } = useMachines();

  it("brings back its settings, and names those that it leaves out", async () => {
    const flags = "--host-name secrets.example.com --trusted-proxy 10.1.0.0/16 --backup-to kept";
    const { first, server } = await region(flags);
    await first.output("holdfast backup create region.hfb");
    await server.stop("SIGKILL");
    const restored = machine();
    const source = `${first.home}/region.hfb --key-file ${first.dataDir}/unseal.key`;

    const { output } = await restored.start(`holdfast server restore ${source}`).ready();

    const issued = new X509Certificate(restored.read("tls/server.pem"));
    assert.equal(issued.checkHost("secrets.example.com"), "secrets.example.com");
    assert.match(restored.read("config.json"), /10\.1\.0\.0\/16/);
    assert.doesNotMatch(restored.read("config.json"), /"backup"/);
    assert.match(output, /are not applied: backup\. /);
    const offline = `holdfast backup restore ${source.replace("--key-file", "--unseal-file")}`;
    assert.match(
      await restored.output(`${offline} --data-dir other --node-id n9`),
      /not applied: hostNames \(was \["secrets.example.com"\]\), trustedProxies .*, backup\. /,
    );
  });

  it("restores single secrets in a linked region", async () => {
    const { first, server } = await region();
    const other = machine();
    await other.start("holdfast server init --region us-east-1").ready();
    other.loadAdminEnv();
    using lost = clientOf(first);
    using joining = clientOf(other);
    const { ticket = "" } = await lost.inviteRegion({});
    await joining.joinRegion({ ticket });
    await lost.shareIdentities({ region: "us-east-1" });
    await other.output("holdfast region identities follow eu-west-1 --yes");
    other.environment["HOLDFAST_TOKEN"] = first.environment["HOLDFAST_TOKEN"] ?? "";
    using survivor = clientOf(other);
    const create = async (name: string, addReplicaRegions?: { region: string }[]) =>
      (await lost.createSecret({ name, secretString: "good", addReplicaRegions })).arn ?? "";
    await create("replicated", [{ region: "us-east-1" }]);
    const [moved, stoodIn] = [await create("moved"), await create("stood-in")];
    const policyOn = (Resource: string): string =>
      policyText({
        Effect: "Deny",
        Principal: "*",
        Action: "secretsmanager:TagResource",
        Resource,
      });
    await lost.putResourcePolicy({ secretId: moved, resourcePolicy: policyOn(moved) });
    const valueOf = (secretId: string) =>
      survivor.getSecretValue({ secretId }).then(({ secretString }) => secretString, String);
    await eventually(async () => (await valueOf("replicated")) === "good");
    await first.output("holdfast backup create region.hfb");
    await server.stop("SIGKILL");
    const restore = `holdfast backup restore-secret ${first.home}/region.hfb --yes --unseal-file ${first.dataDir}/unseal.key`;
    assert.match((await other.run(`${restore} replicated`)).stderr, /or fail over first/);
    await other.output("holdfast region failover --to us-east-1 --yes");
    await survivor.putSecretValue({ secretId: "replicated", secretString: "mistake" });

    assert.match((await other.run(`${restore} moved`)).stderr, /no Deny that names eu-west-1/);
    await other.output(`${restore} replicated && ${restore} moved --force`);
    await survivor.setStandIn({ region: "eu-west-1", enabled: true });
    await other.output(`${restore} stood-in`);

    const local = moved.replace("eu-west-1", "us-east-1");
    for (const id of ["replicated", local, stoodIn]) assert.equal(await valueOf(id), "good");
    const { resourcePolicy } = await survivor.getResourcePolicy({ secretId: local });
    assert.equal(resourcePolicy, policyOn(local));
  });

  it("restores from the same directory again after an earlier recovery", async () => {
    const { first, server } = await region("--backup-to kept");
    await server.printed(/stored and verified/);
    await server.stop("SIGKILL");
    const restored = machine();
    const kept = `${first.home}/kept`;
    const line = `holdfast server restore ${kept} --key-file ${first.dataDir}/unseal.key --backup-to ${kept}`;
    const successor = await restored.start(line).ready();
    restored.loadAdminEnv();
    await restored.output("printf newer | holdfast secret create since --value-stdin");
    await restored.output("holdfast cluster resume --yes");
    await successor.printed(/stored and verified/);
    await successor.stop("SIGKILL");
    await restored.output("rm -r holdfast/data");
    await fails(restored, line, /lost its data.*delete \S+holdfast\/restored-from/);

    await restored.output("rm holdfast/restored-from");
    await restored.start(line).ready();

    restored.loadAdminEnv();
    assert.equal(await restored.output("holdfast secret get since --value-only"), "newer");
  });
});
