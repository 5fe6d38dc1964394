// What becomes of the nodes that a recovery leaves behind, and of production beside a drill.
import assert from "node:assert/strict";
import { describe, it } from "mocha";
import type { Machine, Server } from "../support/server-machine.ts";
import { eventually } from "../support/waiting.ts";
import { scriptOf } from "./runbook-commands.ts";
import { clientOf, fails, init, useMachines } from "./server-machines.ts";

const rejoin = "holdfast server join";
const abandoned = /its cluster was abandoned/;
const warning = /Nodes of the old cluster may still serve/;

describe("the nodes of a cluster that was recovered", () => {
  const { machine, region, joinTwo } = useMachines();

  const endpointOf = ({ environment }: Machine) => `${environment["HOLDFAST_ADVERTISE"]}:7400`;

  function signIn(on: Machine, first: Machine, endpoints = [on]): void {
    on.loadAdminEnv(first);
    on.environment["HOLDFAST_ENDPOINT"] = endpoints.map(endpointOf).join();
  }

  async function forceNewCluster(on: Machine): Promise<string> {
    const inspected = await on.output("holdfast cluster inspect --data-dir holdfast");
    const [, id] = /^Cluster +(\S+)$/m.exec(inspected) ?? assert.fail(inspected);
    return on.output(`holdfast cluster force-new-cluster --data-dir holdfast --yes-i-typed ${id}`);
  }

  async function exitCodeOf(server: Server): Promise<number | null> {
    await eventually(() => server.child.exitCode !== null);
    await server.exited;
    return server.child.exitCode;
  }

  it("count as removed, stop when they return, and can be reinstated", async () => {
    const { first, server } = await region();
    const [survivor, third] = await joinTwo(first);
    await Promise.all([server, third.server, survivor.server].map((each) => each.stop("SIGKILL")));

    const report = await forceNewCluster(survivor.machine);
    assert.match(report, /Removed nodes +eu-west-1-n1, eu-west-1-n3/);
    assert.match(report, warning);
    const recovered = await survivor.machine.start(rejoin).ready();
    signIn(survivor.machine, first, [first, survivor.machine, third.machine]);
    assert.match(await survivor.machine.output("holdfast cluster resume --yes"), warning);
    using client = clientOf(survivor.machine);
    await client.putSecretValue({ secretId: "kept", secretString: "newer" });

    await assert.rejects(client.inviteMember({ nodeId: "eu-west-1-n1" }), { code: "node_id_used" });
    assert.equal((await client.inviteMember({})).nodeId, "eu-west-1-n4");
    const lost = ["eu-west-1-n1", "eu-west-1-n3"];
    const { lostLogs } = await client.searchAudit({});
    assert.deepEqual(lostLogs.map(({ nodeId }) => nodeId).sort(), lost);
    const offboarding = await survivor.machine.run("holdfast access offboard user/admin --dry-run");
    for (const id of lost) assert.match(offboarding.stdout, new RegExp(`Node ${id} of`));

    for (const returned of [first.start(init), third.machine.start(rejoin)]) {
      assert.equal(await exitCodeOf(returned), 77);
      assert.match(returned.output, abandoned);
      assert.doesNotMatch(returned.output, /is listening/);
    }
    assert.equal(await survivor.machine.output("holdfast secret get kept --value-only"), "newer");
    const doctor = await first.run("holdfast doctor");
    assert.equal(doctor.code, 1);
    assert.match(doctor.stdout, abandoned);

    await recovered.stop();
    await fails(first, init, abandoned, 77);
    for (const each of [first, third.machine]) {
      await each.output(scriptOf("recovery.md", "When an old node returns"));
    }
    await Promise.all([first.start(init).ready(), third.machine.start(rejoin).ready()]);
    assert.equal(await first.output("holdfast secret get kept --value-only"), "s3cret");
  });

  it("stop once a restored region is resumed at a former member's address", async () => {
    const { first, server } = await region();
    const [second, third] = await joinTwo(first);
    await first.output("holdfast backup create region.hfb && cp holdfast/unseal.key .");
    await Promise.all([server, second.server, third.server].map((each) => each.stop("SIGKILL")));
    await first.output("rm -r holdfast");
    const restored = first.start("holdfast server restore region.hfb --unseal-file unseal.key");
    await restored.printed(warning);
    const returned = [second, third].map((each) => each.machine.start(rejoin));
    await Promise.all(returned.map((each) => each.ready()));

    await first.output("holdfast cluster resume --yes");

    for (const each of returned) {
      assert.equal(await exitCodeOf(each), 77);
      assert.match(each.output, abandoned);
    }
  });

  it("go on serving beside a copy that was resumed for a drill", async () => {
    const { first } = await region();
    const [second, third] = await joinTwo(first);
    await second.server.stop();
    const drill = machine();
    await drill.output(`cp -a ${second.machine.dataDir} holdfast`);
    await forceNewCluster(drill);
    await drill.start(rejoin).ready();
    signIn(drill, first);
    await drill.output("holdfast cluster resume --yes");

    // A node asks for a successor before it is ready. This one is even told to call the copy.
    await third.server.stop();
    const misdirected = `--peer eu-west-1-n2=${endpointOf(drill)}`;
    await third.machine.start(`${rejoin} ${misdirected}`).ready();
    await second.machine.start(rejoin).ready();

    await first.output("holdfast cluster wait");
    const issued = await drill.output("holdfast cluster make-administrator --data-dir holdfast");
    first.environment["HOLDFAST_TOKEN"] = /hft_\w+/.exec(issued)?.[0] ?? assert.fail(issued);
    using fromTheDrill = clientOf(first);
    await assert.rejects(fromTheDrill.listMembers(), { code: "unrecognized_client" });
  });
});
