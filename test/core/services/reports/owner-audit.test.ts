// What an owner finds in the audit log, after real calls of several teams.
import assert from "node:assert/strict";
import { after, before, describe, it } from "mocha";
import { nodeId } from "../../../../src/base/ids.ts";
import type { DraftOf, PublicOperationName } from "../../../../src/contract/operations.ts";
import type { Principal } from "../../../../src/core/access/principal.ts";
import { AuditGate } from "../../../../src/core/api/audit-gate.ts";
import { trailFolderAt } from "../../../../src/core/audit/trail-writer.ts";
import type { ServiceDeps } from "../../../../src/core/services/deps.ts";
import { Dispatcher } from "../../../../src/core/services/dispatch/dispatcher.ts";
import { MemberQueries } from "../../../../src/core/services/reports/member-queries.ts";
import { incidentHandlers } from "../../../../src/features/incidents/feature.ts";
import { define, denyOn, put } from "../../../features/environments/shop.ts";
import { team, type Team } from "../../../features/grants/team.ts";
import { numberedEntropy } from "../../../support/numbered-entropy.ts";
import { serviceHandlers } from "../../../support/service-handlers.ts";
import { temporaryFolder, type TemporaryFolder } from "../../../support/temporary-folder.ts";
import { pipelineCalls } from "../../../support/test-pipeline.ts";
import { openTrail } from "../../audit/example-trail.ts";
import { administrator, assertRefused, callerOf, token } from "../service-node.ts";
import { withAllLists } from "../../../../src/base/message-shape.ts";
import { messageShapes } from "../../../../src/generated/public-contract.ts";
import { readers } from "../../../../src/features/incidents/shared/questions.ts";
import { Inquiry } from "../../../../src/features/incidents/shared/inquiry.ts";
import { buildOwnerTest } from "../../../../src/core/services/reports/owner-view.ts";

type Filter = DraftOf<"SearchAudit">;

const owned = ["app/prod/A", "app/prod/B", "app/common/C"];
/** The owner is denied the last one. Every other team's name has "zz" in it. */
const hidden = ["zzbank/prod/D", "zzbase/E", "app-zz/F", "app/zzpci/G"];
const environments = ["app/prod/", "zzbank/prod/"];

describe("an owner's view of the audit log", () => {
  let folder: TemporaryFolder;
  let t: Team;
  let queries: MemberQueries;
  /** The reads that the calls below must have recorded, as "principal secret". */
  const reads: string[] = [];
  const entropy = numberedEntropy("owner-audit");
  const pick = <Item>(items: readonly Item[]): Item =>
    items[(entropy.bytes(1)[0] ?? 0) % items.length] ?? assert.fail();

  const sendToMember: ServiceDeps["sendToMember"] = async (from, request) =>
    queries.serve({ ...request, from }) ?? assert.fail("it is a query");
  const dispatcher = (send = sendToMember) =>
    new Dispatcher(
      { ...t.node.parts, sendToMember: send },
      { ...serviceHandlers, ...incidentHandlers },
    );
  const search = (filter: Filter, by = t.lee, send = sendToMember) =>
    dispatcher(send).call("SearchAudit", callerOf(t.node.clock, by), filter);
  const summarize = (request: DraftOf<"SummarizeAudit">, by = t.lee) =>
    dispatcher().call("SummarizeAudit", callerOf(t.node.clock, by), request);
  const all = async (filter: Filter, by = t.lee) =>
    (await search({ ...filter, maxResults: 1000 }, by)).records ?? [];

  before(async () => {
    [folder, t] = [await temporaryFolder(), await team()];
    const { node } = t;
    const member = { nodeId: nodeId("n1"), addresses: undefined, progress: undefined };
    node.membership.list = [{ ...member, standing: "voter" }];
    queries = new MemberQueries("n1", folder.path, node.parts);
    const changes = [...owned, ...hidden].map((name) => put(name));
    await node.call("ChangeSecrets", { changes, clientRequestToken: token(2) });
    const include = ["app/common/", "zzbase/"];
    const definitions = environments.map((each) => define(each, { include }));
    await node.call("ChangeSecrets", { changes: definitions, clientRequestToken: token(3) });
    await node.call("SetEnvironmentProtection", { name: "zzbank/prod/", isProtected: true });
    await t.grant("user/lee", "own", "app/");
    await t.grant("user/lee", "read", "zzbase/");
    await t.grant("user/dana", "write", "*");
    await t.region.putPolicy("user/lee", [denyOn("app/zzpci/", "holdfast:SearchFolderAudit")]);
    await makeCalls(await t.user("eve"));
  });
  after(() => folder[Symbol.asyncDispose]());

  async function makeCalls(eve: Principal): Promise<void> {
    const { node } = t;
    const trail = await openTrail(trailFolderAt(folder.path));
    const { identity } = node.parts;
    const clock = node.clock;
    const audit = new AuditGate({ ...identity, clock, entropy, trail, isCompact: true });
    const calls = pipelineCalls({ audit, call: (...given) => node.dispatcher.call(...given) });
    let count = 10;
    const call = <Name extends PublicOperationName>(
      by: Principal,
      name: Name,
      draft: DraftOf<Name>,
    ) =>
      calls(name, { ...callerOf(clock, by), requestId: token((count += 1)) }, draft).catch(
        () => undefined,
      );
    const names = [...owned, ...hidden];
    for (let step = 0; step < 60; step += 1) {
      const by = step % 4 === 3 ? eve : t.dana;
      const some = [...new Set([pick(names), pick(names), pick(names)])];
      const name = pick(environments);
      const sources = names.filter((each) =>
        [name, "app/common/", "zzbase/"].some((start) => each.startsWith(start)),
      );
      const batch = { changes: some.map((each) => put(each)), clientRequestToken: token(count) };
      const [read, make] = pick<readonly [string[], () => Promise<unknown>]>([
        [some.slice(0, 1), () => call(by, "GetSecretValue", { secretId: some[0] })],
        [some, () => call(by, "BatchGetSecretValue", { secretIdList: [...some, "zzbase/none"] })],
        [sources, () => call(by, "GetEnvironment", { name })],
        [sources, () => call(by, "GetSecretValue", { secretId: name })],
        [[], () => call(by, "ChangeSecrets", batch)],
        [[], () => call(by, "ChangeSecrets", { ...batch, dryRun: true })],
      ]);
      await make();
      if (by === t.dana) reads.push(...read);
    }
    // The error of the first and the override of the second name another team's environment.
    const removal = { changes: [{ name: "app/common/C", action: "delete" }] } as const;
    await call(administrator, "DeleteSecret", { secretId: "app/common/C" });
    await call(administrator, "ChangeSecrets", {
      ...removal,
      clientRequestToken: token(4),
      overrideProtection: true,
    });
    await call(administrator, "CreateKey", { aliasName: "alias/zzkey" });
    await call(administrator, "UpdateSecret", { secretId: "app/prod/B", kmsKeyId: "alias/zzkey" });
    await call(administrator, "CreateWebhook", { name: "zzhook", url: "https://127.0.0.1/" });
    await trail.close();
  }

  it("has every read of their secrets, and no other name", async () => {
    const found = await all({ action: "GetSecretValue", outcome: "success" });
    const names = found.map(({ secret = "" }) => secret.replace(/^.*:secret:(.*)-\w{6}$/, "$1"));
    const expected = reads.filter((each) => owned.includes(each));
    assert.ok(expected.length > 20);
    assert.deepEqual(names.sort(), expected.sort());
    assert.doesNotMatch(JSON.stringify(await search({ maxResults: 1000 })), /zz|"hash/);
    const whole = JSON.stringify(await all({ secretName: "app/common/C" }, administrator));
    assert.match(whole, /overriddenEnvironments[^\]]*zzbank/);
    assert.match(whole, /errorMessage[^,]*zzbank/);
  });

  it("is exactly the administrator's records of their secrets, whatever the filter", async () => {
    const isTheirs = ({ json = "" }) => {
      const { secretId, name, secretIdList } = (
        JSON.parse(json) as { requestParameters: Record<string, unknown> }
      ).requestParameters;
      const named = secretId ?? name ?? secretIdList ?? /"ARN":"[^"]*"/.exec(json)?.[0];
      return /app\/(prod|common)\//.test(JSON.stringify(named ?? null));
    };
    for (let round = 0; round < 25; round += 1) {
      const filter = {
        principal: pick(["user/", "dana", "eve"]),
        ...pick<Filter>([
          {},
          { category: "reads" },
          { category: "changes" },
          { outcome: "denied" },
          { action: "ChangeSecrets" },
        ]),
        ...pick<Filter>([{}, { secret: "app/" }]),
      };
      const ids = (await all(filter, administrator)).filter(isTheirs).map(({ eventId }) => eventId);
      assert.deepEqual(
        (await all(filter)).map(({ eventId }) => eventId),
        ids,
        JSON.stringify(filter),
      );
    }
  });

  it("does not match a filter against another secret or a key", async () => {
    for (const secret of [...hidden, "zz", "alias/zzkey"]) {
      const { records, nextToken, keyId } = await search({ secret, maxResults: 1 });
      assert.deepEqual([records, nextToken, keyId], [[], undefined, undefined], secret);
    }
  });

  it("selects reads or changes, and one environment", async () => {
    const operations = async (filter: Filter, by = t.lee) =>
      [
        ...new Set((await all(filter, by)).map((each) => `${each.eventName} ${each.outcome}`)),
      ].sort();
    assert.deepEqual(await operations({ category: "reads", folder: "app/prod/" }), [
      "GetEnvironment success",
      "GetSecretValue success",
    ]);
    const changes = await all({ category: "changes", folder: "app/common/" });
    assert.ok(changes.some(({ eventName }) => eventName === "DeleteSecret"));
    assert.ok(changes.every(({ json = "" }) => json.includes('"readOnly":false')));
    assert.doesNotMatch(
      JSON.stringify(changes),
      /dryRun\\":true|errorCode|secretId\\":\\"app\/prod/,
    );
  });

  it("says so when they ask about what is not theirs", async () => {
    for (const secretName of hidden) {
      await assertRefused(search({ secretName }), "access_denied");
      await assertRefused(summarize({ secretName }), "access_denied");
    }
    await assertRefused(search({ folder: "zzbase/" }), "access_denied");
  });

  it("counts the readers of one secret, and allows no other report", async () => {
    const secretName = "app/prod/A";
    const { activities = [] } = await summarize({ secretName });
    const total = activities.reduce((sum, { count = 0 }) => sum + count, 0);
    assert.equal(total, reads.filter((each) => each === secretName).length);
    const others = [{ view: "exposure" }, { view: "calls" }, { who: "user/dana" }] as const;
    for (const more of others) {
      await assertRefused(summarize({ secretName, ...more }), "access_denied");
    }
    await assertRefused(summarize({}), "access_denied");
    for (const name of ["CompareVersions", "FindCopies"] as const) {
      const check = { checks: [{ action: `holdfast:${name}` }] };
      assert.deepEqual((await t.node.call("CheckPermissions", check, t.lee)).allowed, [false]);
    }
  });

  it("gives the report of a secret's readers, and of an environment's", async () => {
    const call = async (name: PublicOperationName, request: never) => {
      const response = await dispatcher().call(name, callerOf(t.node.clock, t.lee), request);
      return withAllLists(messageShapes, `${name}Response`, response);
    };
    for (const name of ["app/prod/A", "app/prod/"]) {
      const report = await readers(new Inquiry({ call, onProgress: () => undefined }), name, 0);
      assert.deepEqual(
        report.tables[0]?.rows.map((row) => row["Person"]),
        ["user/dana"],
      );
      assert.doesNotMatch(JSON.stringify(report), /zz/);
      if (name.endsWith("/")) {
        assert.match(report.verdict.gaps.join(), /^Readers of environments that you may not see/);
      } else assert.deepEqual(report.verdict.gaps, []);
    }
  });

  it("is closed to a manager, a temporary owner, a service token and a denied owner", async () => {
    const [max, tim, dee, sam] = [
      await t.user("max"),
      await t.user("tim"),
      await t.user("dee"),
      await t.user("sam"),
    ];
    await t.grant("user/max", "manage", "app/");
    await t.grant("user/tim", "own", "app/", undefined, 3_600);
    for (const [holder, Action] of [
      ["user/dee", "holdfast:SearchAudit"],
      ["user/sam", "holdfast:SearchFolderAudit"],
    ] as const) {
      await t.grant(holder, "own", "app/");
      await t.region.putPolicy(holder, [{ Effect: "Deny", Action, Resource: "*" }]);
    }
    const created = await t.region.must("CreateServiceToken", { prefix: "app/prod/", name: "ci" });
    for (const by of [max, tim, dee, sam, t.region.signIn(created) ?? assert.fail()]) {
      await assertRefused(search({}, by), "access_denied");
      await assertRefused(summarize({ secretName: "app/prod/A" }, by), "access_denied");
    }
  });

  it("leaves out a folder that is theirs only for a while, and what they may not describe", async () => {
    const kim = await t.user("kim");
    await t.grant("user/kim", "own", "app/prod/");
    await t.grant("user/kim", "own", "zzbase/", undefined, 3_600);
    await t.region.putPolicy("user/kim", [denyOn("app/prod/B", "secretsmanager:DescribeSecret")]);
    const text = JSON.stringify(await all({}, kim));
    assert.match(text, /app\/prod\/A/);
    assert.doesNotMatch(text, /zz|app\/prod\/B/);
  });

  it("does not mistake the end of a denied name for the suffix of an ARN", async () => {
    const principal = await t.user("pat");
    await t.grant("user/pat", "own", "app/");
    await t.region.putPolicy("user/pat", [denyOn("app/api-backup-")]);
    const isOwned = buildOwnerTest({ deps: t.node.parts, caller: { principal } });
    const start = "arn:aws:secretsmanager:us-east-1:000000000000:secret:app/api";
    assert.deepEqual([isOwned(`${start}-backup`), isOwned(`${start}-AbCdEf`)], [Infinity, 0]);
  });

  it("uses at most two of a node's scans", async () => {
    const secretName = "app/prod/A";
    const pages = await Promise.all([
      search({}),
      summarize({ secretName }),
      search({}),
      summarize({ secretName }),
      search({}, administrator),
    ]);
    const reasons = pages.map(({ missingNodes }) => missingNodes?.[0]?.reason);
    assert.deepEqual(reasons, [undefined, undefined, "busy", "busy", undefined]);
    assert.deepEqual((await search({})).missingNodes, []);
  });

  it("lists the day on which each environment was last read", async () => {
    const changes = ["app/idle/", "app/run/", "app/sdk/"].map((each) =>
      define(each, { include: ["zzbase/"] }),
    );
    await t.node.call("ChangeSecrets", { changes, clientRequestToken: token(5) });
    const lastReads = async () => {
      const { environments: listed = [] } = await t.node.call("ListEnvironments", {
        source: "zzbase/",
      });
      return ["app/idle/", "app/run/", "app/sdk/"].map(
        (each) => listed.find(({ prefix }) => prefix === each)?.lastReadDate,
      );
    };
    // The second round is served from the cache.
    for (let round = 0; round < 2; round += 1) {
      await t.node.call("GetEnvironment", { name: "app/idle/", view: "names" });
      await t.node.call("GetEnvironment", { name: "app/run/" });
      await t.node.call("GetSecretValue", { secretId: "app/sdk/" });
      const today = t.node.clock.now() - (t.node.clock.now() % 86_400_000);
      assert.deepEqual(await lastReads(), [undefined, today, today]);
      t.node.clock.advance(86_400_000);
    }
  });
});
