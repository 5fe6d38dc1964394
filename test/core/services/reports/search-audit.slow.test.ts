// SearchAudit over the real audit files of three members.
import assert from "node:assert/strict";
import { appendFileSync, readdirSync } from "node:fs";
import { join } from "node:path";
import { after, before, describe, it } from "mocha";
import type { AuditEvent } from "../../../../src/core/audit/audit-event.ts";
import { trailFolderAt } from "../../../../src/core/audit/trail-writer.ts";
import { utf8 } from "../../../../src/base/bytes.ts";
import { epochMs, nodeId } from "../../../../src/base/ids.ts";
import type { DraftOf } from "../../../../src/contract/operations.ts";
import { Dispatcher } from "../../../../src/core/services/dispatch/dispatcher.ts";
import type { ServiceDeps } from "../../../../src/core/services/deps.ts";
import { MemberQueries } from "../../../../src/core/services/reports/member-queries.ts";
import { anEvent, openTrail } from "../../audit/example-trail.ts";
import { temporaryFolder, type TemporaryFolder } from "../../../support/temporary-folder.ts";
import { assertRefused, callerOf, serviceNode, type ServiceNode } from "../service-node.ts";
import { serviceHandlers } from "../../../support/service-handlers.ts";

const count = 3_000;
const timeOf = (number: number) => epochMs(Date.UTC(2026, 0, 1) + number * 60_000);
const secretArn = "arn:aws:secretsmanager:us-east-1:000000000000:secret:";
const errors = ["AccessDeniedException", "ResourceNotFoundException"];
/** n1 has most of the records, so the nodes reach their scan bounds at different times. */
const nodeOf = (number: number) => ["n2", "n3"][number % 10] ?? "n1";

function eventOf(number: number): AuditEvent {
  const name = number % 501 === 0 ? "db" : "db2";
  return {
    ...anEvent("x".repeat(number === 1_505 ? 300_000 : 200)),
    eventTime: new Date(timeOf(number)).toISOString(),
    eventID: String(number),
    eventName: number % 3 === 0 ? "GetSecretValue" : "DescribeSecret",
    userIdentity: { type: "IAMUser", arn: `arn:aws:iam::000000000000:user/u${number % 7}` },
    requestParameters: { secretId: number % 2 === 0 ? name : `${secretArn}${name}-AbCdEf` },
    errorCode: errors[number % 100],
  };
}

const numbers = (isWanted: (number: number) => boolean) =>
  Array.from({ length: count }, (_, at) => count - 1 - at).filter(isWanted);

describe("SearchAudit", () => {
  let folder: TemporaryFolder;
  let node: ServiceNode;

  before(async () => {
    folder = await temporaryFolder();
    node = await serviceNode();
    for (const id of ["n1", "n2", "n3"].map(nodeId)) {
      const files = trailFolderAt(folder.path);
      const trail = await openTrail(files, { nodeId: id, fileBytes: 700_000 });
      const events = numbers((number) => nodeOf(number) === id).map(eventOf);
      while (events.length > 0) await trail.recordFirst(...events.splice(-100).reverse());
      await trail.close();
      const member = { nodeId: id, addresses: undefined, progress: undefined };
      node.membership.list = [...node.membership.list, { ...member, standing: "voter" }];
    }
    assert.ok(readdirSync(folder.path).length > 4, "n1 has several files");
    appendFileSync(join(folder.path, "audit-n2-00000001.jsonl"), 'damage\n{"eventVersion":"1","ev');
  });
  after(() => folder[Symbol.asyncDispose]());

  const sendToMember: ServiceDeps["sendToMember"] = async (member, request) => {
    const response = new MemberQueries(member, folder.path, node.parts).serve({
      ...request,
      from: member,
    });
    return response ?? assert.fail("it is a query");
  };

  /** Members that reach their scan bound after one chunk. */
  const bounded: typeof sendToMember = (member, request) => {
    const scan = JSON.parse(Buffer.from(request.body).toString()) as object;
    const body = utf8(JSON.stringify({ ...scan, maxScannedBytes: 1 }));
    return sendToMember(member, { ...request, body });
  };

  function search(request: DraftOf<"SearchAudit">, send = sendToMember) {
    const dispatcher = new Dispatcher({ ...node.parts, sendToMember: send }, serviceHandlers);
    return dispatcher.call("SearchAudit", callerOf(node.clock), request);
  }

  async function searchAll(request: DraftOf<"SearchAudit">, send = sendToMember) {
    const pages = [];
    let nextToken: string | undefined;
    do {
      pages.push(await search({ ...request, nextToken }, send));
      nextToken = pages.at(-1)?.nextToken;
    } while (nextToken !== undefined);
    const found = pages.flatMap(({ records = [] }) => records.map((each) => Number(each.eventId)));
    return { pages, found };
  }

  it("returns every record once, newest first, in pages of any size", async () => {
    for (const [maxResults, send] of [
      [137, sendToMember],
      [1_000, sendToMember],
      [50, bounded],
    ] as const) {
      assert.deepEqual(
        (await searchAll({ maxResults }, send)).found,
        numbers(() => true),
      );
    }
  });

  const filters: readonly (readonly [DraftOf<"SearchAudit">, (number: number) => boolean])[] = [
    [{ secretName: "db" }, (n) => n % 501 === 0],
    [{ secret: "secret:db2" }, (n) => n % 501 !== 0 && n % 2 === 1],
    [{ action: "secretsmanager:getsecretvalue", principal: "/u0" }, (n) => n % 21 === 0],
    [{ outcome: "denied" }, (n) => n % 100 === 0],
    [{ outcome: "error" }, (n) => n % 100 === 1],
    [{ outcome: "success", since: timeOf(2_800) }, (n) => n >= 2_800 && n % 100 > 1],
    [{ since: timeOf(700), until: timeOf(1_507) }, (n) => n >= 700 && n < 1_507],
    [{ until: timeOf(-1) }, () => false],
  ];
  for (const [filter, isWanted] of filters) {
    it(`filters by ${JSON.stringify(filter)}`, async () => {
      assert.deepEqual((await searchAll(filter)).found, numbers(isWanted));
    });
  }

  it("says how far back a page came that ended at the scan bound", async () => {
    const { pages, found } = await searchAll({ secretName: "db" }, bounded);

    assert.deepEqual(
      found,
      numbers((number) => number % 501 === 0),
    );
    assert.deepEqual(pages[0]?.records, []);
    assert.ok(Number(pages[0].scanStoppedAt) > timeOf(2_505));
    assert.equal(pages.at(-1)?.scanStoppedAt, undefined);
  });

  it("does not scan the records that are newer than the range", async () => {
    const { pages, found } = await searchAll({ since: timeOf(5), until: timeOf(8) }, bounded);

    assert.deepEqual(found, [7, 6, 5]);
    assert.ok(pages.length <= 3, `${pages.length} pages`);
  });

  it("names a member that refuses and an unreadable log on every page", async () => {
    const { pages, found } = await searchAll({ since: timeOf(2_700) }, async (member, request) => {
      if (member === "n2") return { ok: false, refusal: { code: "unknown_operation", facts: {} } };
      if (member === "n1") return sendToMember(member, request);
      const queries = new MemberQueries(member, join(folder.path, "absent"), node.parts);
      return queries.serve({ ...request, from: member }) ?? assert.fail("it is a query");
    });

    assert.deepEqual(
      found,
      numbers((number) => number >= 2_700 && nodeOf(number) === "n1"),
    );
    assert.deepEqual(
      pages.map(({ missingNodes = [] }) =>
        missingNodes.map((each) => `${each.nodeId} ${each.reason}`),
      ),
      Array(3).fill(["n2 unreachable", "n3 unreadable"]),
    );
  });

  it("rejects the token of another search", async () => {
    const { nextToken } = await search({ maxResults: 1 });
    await assertRefused(search({ secret: "db", nextToken }), "invalid_next_token");
  });
});
