import assert from "node:assert/strict";
import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, beforeEach, describe, it } from "mocha";
import { serveRegion, token, type GrpcRegion } from "../support/grpc-region.ts";
import { runHoldfast, type Run } from "./run-holdfast.ts";

describe("holdfast region", () => {
  let region: GrpcRegion;
  let folder: string;
  const requests: [operation: string, request: object][] = [];
  let findings: readonly object[];
  interface Request {
    readonly dryRun?: boolean;
    readonly decide?: boolean;
    readonly force?: boolean;
    readonly region?: string;
    readonly prefix?: string;
  }
  const answers: Readonly<Record<string, (request: Request) => object>> = {
    ListRegions: () => ({
      region: "eu-west-1",
      regions: [{ region: "us-east-1", owed: 2 }],
      identityHome: "us-east-1",
      identityRegions: ["us-east-1", "eu-west-1"],
    }),
    // In two pieces.
    FailOver: ({ dryRun }) => ({
      region: "eu-west-1",
      from: "us-east-1",
      announced: ["app/late"],
      secrets: dryRun === true ? 150 : 75,
      complete: dryRun === true || requests.filter(([name]) => name === "FailOver").length > 2,
    }),
    CheckReadiness: () => ({ findings }),
    SwitchOver: ({ dryRun, prefix }) => ({
      hasMore: prefix === "many/",
      cancelledProposals: dryRun === true ? ["p1 for shop/"] : [],
      secrets: 0,
      waiting: ["db"],
      complete: false,
    }),
    FailBack: () => ({ to: ["us-east-1"], secrets: 1, complete: true }),
    CompareRegion: ({ decide, force, region: compared }) => {
      if (compared === "restored-1") {
        const unchecked = [{ region: "ap-south-1", problem: "It does not respond" }];
        return force === true ? { repaired: 1, unchecked } : { undecided: ["db"], unchecked };
      }
      return decide === true ? { repaired: 1, undecided: ["db"] } : { stranded: ["old"] };
    },
    ListPrincipals: () => ({ principals: [{ principal: "user/alice" }] }),
    JoinRegion: () => ({ region: "us-east-1" }),
  };

  before(async () => {
    region = await serveRegion(
      (operation, _caller, request) => {
        requests.push([operation, request]);
        return Promise.resolve(answers[operation]?.(request) ?? {});
      },
      { status: { region: "eu-west-1", members: [] } },
    );
    folder = await mkdtemp(join(tmpdir(), "holdfast-cli-"));
    await writeFile(join(folder, "ca.pem"), region.ca);
  });

  beforeEach(() => {
    [requests.length, findings] = [0, []];
  });

  after(async () => {
    await region[Symbol.asyncDispose]();
    await rm(folder, { recursive: true });
  });

  function run(words: readonly string[], stdin?: string, onTerminal?: true): Promise<Run> {
    const environment = {
      HOLDFAST_ENDPOINT: region.endpoint,
      HOLDFAST_TOKEN: token,
      HOLDFAST_CA_FILE: join(folder, "ca.pem"),
    };
    return runHoldfast(["region", ...words], { environment, stdin, onTerminal });
  }

  it("fails over when the region was typed, piece by piece, and says what is missing", async () => {
    const { exitCode, stdout, stderr } = await run(
      ["failover", "--to", "eu-west-1", "--prefix", "app/"],
      "eu-west-1\n",
    );

    assert.equal(exitCode, 0, stderr);
    assert.match(
      stderr,
      /Last contact with us-east-1: never\. .*\neu-west-1 will take over\. Secrets: 150/,
    );
    assert.match(stdout, /^Secrets moved to eu-west-1: 150\n/);
    assert.match(stdout, /Announced by us-east-1, but not received: app\/late\n/);
    assert.deepEqual(requests, [
      ["FailOver", { prefix: "app/", dryRun: true }],
      ["FailOver", { prefix: "app/" }],
      ["FailOver", { prefix: "app/" }],
      ["ListEnvironments", { check: true }],
    ]);
  });

  it("asks the region that takes over, where the settings name several", async () => {
    const file = join(folder, "eu-west-1.env");
    const settings = { HOLDFAST_ENDPOINT: region.endpoint, HOLDFAST_TOKEN: token };
    const lines = Object.entries({ ...settings, HOLDFAST_CA_FILE: join(folder, "ca.pem") });
    await writeFile(file, lines.map(([name, value]) => `export ${name}='${value}'\n`).join(""));
    const environment = {
      HOLDFAST_ENDPOINT: "127.0.0.1:1",
      HOLDFAST_TOKEN: token,
      HOLDFAST_OTHER_REGIONS: file,
    };

    const words = ["region", "failover", "--to", "eu-west-1", "--yes"];
    const { exitCode, stdout, stderr } = await runHoldfast(words, { environment });

    assert.equal(exitCode, 0, stderr);
    assert.match(stdout, /^Secrets moved to eu-west-1: 150\n/);
    assert.match(stdout, /Remove us-east-1 from the load balancer/);
  });

  it("takes nothing over when something else was typed, or in another region", async () => {
    const mistyped = await run(["failover", "--to", "eu-west-1"], "yes\n");
    const elsewhere = await run(["failover", "--to", "us-east-1", "--yes"]);

    assert.equal(mistyped.exitCode, 2);
    assert.match(mistyped.stderr, /Nothing was changed: type "eu-west-1" to confirm, or use --yes/);
    assert.equal(elsewhere.exitCode, 2);
    assert.match(elsewhere.stderr, /Cannot fail over to us-east-1: neither HOLDFAST/);
    const done = requests.filter(
      ([name, request]) => name === "FailOver" && !("dryRun" in request),
    );
    assert.deepEqual(done, []);
  });

  it("switches over to a region with errors only by force", async () => {
    findings = [{ kind: "target_failing", count: 1, summary: "Errors", examples: ["disk: full"] }];
    const words = ["switchover", "--to", "us-east-1", "--yes", "--wait", "0"];
    const moves = () => requests.filter(([name]) => name === "SwitchOver").length;

    const { exitCode, stderr } = await run(words);

    assert.deepEqual([exitCode, moves()], [1, 0]);
    assert.match(stderr, /disk: full[^]*Nothing was changed/);
    await run([...words, "--force"]);
    assert.ok(moves() > 0);
  });

  it("names in a plan the secrets that must wait, and says if it has counted only some", async () => {
    const words = ["switchover", "--to", "us-east-1", "--dry-run"];

    const whole = await run(words);
    const partial = await run([...words, "--prefix", "many/"]);

    assert.match(whole.stdout, /would move to us-east-1: 0\nWaiting for its replica: db\n/);
    assert.match(partial.stdout, /would move to us-east-1: at least 0\n/);
  });

  it("names a third region that a comparison could not check, and the ways out", async () => {
    const { exitCode, stdout } = await run(["compare", "restored-1"]);

    assert.equal(exitCode, 1);
    assert.match(stdout, /ap-south-1 could not be checked for later writes: It does not respond/);
    assert.match(stdout, /region forget REGION.*region compare restored-1 --decide --force/);
  });

  it("completes a forced comparison, and still names the unchecked region", async () => {
    const { exitCode, stdout } = await run(["compare", "restored-1", "--force"]);

    assert.equal(exitCode, 1);
    assert.match(stdout, /ap-south-1 could not be checked[^]*^Verdict: 1 finding$/m);
  });

  it("gives back, joins and shows what it knows", async () => {
    const back = await run(["failback", "--yes"]);
    const joined = await run(["join", "hfr_ticket"]);
    const status = await run(["status"]);
    const identities = await run(["identities", "show"]);
    const compared = await run(["compare", "us-east-1", "--decide"]);

    assert.equal(
      back.stdout,
      'Secrets moved to us-east-1: 1\nRun "holdfast doctor" here and in us-east-1: it lists what is left to do.\n',
    );
    assert.equal(joined.stdout, "This region and us-east-1 are linked.\n");
    assert.match(status.stdout, /us-east-1 .* 2 /);
    assert.match(
      compared.stdout,
      /^Replicas that differed: 1\nThey are being repaired.*\nNo region can change it.*: db\nVerdict: 2 findings\n$/,
    );
    assert.equal(compared.exitCode, 1);
    assert.deepEqual(requests.at(-1), ["CompareRegion", { region: "us-east-1", decide: true }]);
    assert.equal(
      identities.stdout,
      "us-east-1 manages identities.\nShared with: us-east-1, eu-west-1\n",
    );
  });

  it("says how to keep a replica that receives no updates, and in which region", async () => {
    const { exitCode, stdout } = await run(["compare", "us-east-1"]);

    assert.equal(exitCode, 1);
    assert.match(
      stdout,
      /no updates: old\n.*"holdfast secret stop-replication NAME" in us-east-1\./,
    );
  });

  it("shows a plan and prompts before following identities, also in a script", async () => {
    const follow = ["identities", "follow", "us-east-1"];
    const follows = (): number => requests.filter(([name]) => name === "FollowIdentities").length;

    const declined = await run(follow, "no\n", true);
    const planned = await run([...follow, "--dry-run"]);
    assert.match(declined.stdout, /of eu-west-1 will be replaced[^]*user\/alice[^]*Type yes/);
    assert.match(planned.stdout, /of eu-west-1 will be replaced/);
    assert.deepEqual([declined.exitCode, planned.exitCode, follows()], [2, 0, 0]);

    const confirmed = await run(follow, "yes\n", true);
    const scripted = await run(follow);
    assert.deepEqual([confirmed.exitCode, scripted.exitCode, follows()], [0, 2, 1]);
  });

  it("lists the proposals that a switchover cancels, before it is confirmed", async () => {
    for (const flags of [[], ["--dry-run"], ["--yes", "--wait", "0"]]) {
      const { stderr } = await run(["switchover", "--to", "us-east-1", ...flags]);
      assert.match(stderr, /cancels these proposals:\n {2}p1 for shop\//);
    }
  });

  it("ends with a failure when a secret has not moved in the time that was given", async () => {
    const words = ["switchover", "--to", "us-east-1", "--secret", "db", "--yes", "--wait", "0"];
    const { exitCode, stdout } = await run(words);

    assert.match(
      stdout,
      /Waiting for its replica: db\nIncomplete.*\n.*"holdfast doctor".*rotation/,
    );
    assert.equal(exitCode, 1);
    assert.deepEqual(requests.slice(1), [
      ["SwitchOver", { to: "us-east-1", name: "db", dryRun: true }],
      ["SwitchOver", { to: "us-east-1", name: "db" }],
      ["ListEnvironments", { check: true }],
    ]);
  });
});
