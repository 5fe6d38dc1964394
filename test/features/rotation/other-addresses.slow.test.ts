// A login's other addresses, with a server and a pooler in memory that fail at chosen points.
// cli/environment/rotation-oracle has the real ones.
import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import { beforeEach, describe, it } from "mocha";
import { definitionTag } from "../../../src/contract/environment-definition.ts";
import type { Principal } from "../../../src/core/access/principal.ts";
import { followUpProblems } from "../../../src/core/health/follow-up-check.ts";
import { postgres } from "../../../src/features/rotation/engines/postgres.ts";
import { RotationError } from "../../../src/features/rotation/functions/rotation-function.ts";
import { alternatingUsers } from "../../../src/features/rotation/strategies/alternating-users.ts";
import type {
  Credential,
  DatabaseEngine,
} from "../../../src/features/rotation/strategies/database-engine.ts";
import { singleUser } from "../../../src/features/rotation/strategies/single-user.ts";
import { addUser } from "../../core/services/access/known-user.ts";
import { serviceNode, type ServiceNode } from "../../core/services/service-node.ts";
import { eventually } from "../../support/waiting.ts";
import { randomValueArn, RotatingNode, ScriptedTarget } from "./scripted-rotation.ts";

const [secretId, dayMs] = ["app/db/LOGIN", 86_400_000];
const login = { engine: "postgres", host: "db", port: 5433, username: "app", password: "first" };

describe("a login's other addresses", () => {
  let node: ServiceNode;
  let leader: RotatingNode;
  let strategy: typeof singleUser;
  /** Every change that the server has taken, the newest last. */
  let changes: Credential[];
  let pooler: (password: string) => boolean;
  let onChange: () => void;

  const passwordOf = (user: string) =>
    changes.findLast(({ username }) => username === user)?.password ?? "first";
  const change = async (credential: Credential): Promise<void> => {
    changes.push(credential);
    onChange();
  };
  const engine: DatabaseEngine = {
    ...postgres,
    async open({ host, username, password }) {
      if (password !== passwordOf(username) || (host === "pooler" && !pooler(password))) {
        throw new RotationError("refused", `${host}: wrong password`);
      }
      return {
        prove: async () => undefined,
        setPassword: change,
        setTwin: change,
        tryPassword: async () => [],
        tryTwin: async () => [],
        [Symbol.asyncDispose]: async () => undefined,
      };
    },
  };
  const elect = () => new RotatingNode(node, new ScriptedTarget(), () => strategy("db", engine));

  beforeEach(async () => {
    node = await serviceNode();
    [leader, strategy, changes] = [elect(), singleUser, []];
    [pooler, onChange] = [(password) => password === "first", () => undefined];
  });

  async function schedule(fields: object, others: object = {}, owner?: Principal): Promise<void> {
    const values = { [secretId]: JSON.stringify({ ...login, ...fields }), ...others };
    for (const [name, secretString] of Object.entries(values)) {
      const tags = name.endsWith(".environment") ? [{ key: definitionTag, value: "" }] : [];
      await node.call("CreateSecret", {
        name,
        clientRequestToken: randomUUID(),
        secretString,
        tags,
      });
    }
    const request = {
      secretId,
      clientRequestToken: randomUUID(),
      rotationLambdaArn: randomValueArn,
      rotationRules: { automaticallyAfterDays: 1 },
      rotateImmediately: false,
    };
    await node.call("RotateSecret", request, owner);
    await leader.settle();
  }

  /** Runs what is due in two days, and returns its state. The secret's value must then log in. */
  async function outcome(): Promise<string> {
    await leader.after(2 * dayMs);
    await eventually(async () => {
      await leader.after(1_000);
      return leader.run(secretId)?.state !== "running";
    });
    const { secretString = "" } = await node.call("GetSecretValue", { secretId });
    const { username, password } = JSON.parse(secretString) as Credential;
    assert.deepEqual([password, leader.fatal, leader.internal], [passwordOf(username), [], []]);
    return `${leader.run(secretId)?.state}: ${leader.run(secretId)?.problem}`;
  }

  const pooled = { sameServer: ["pooler:6432"] };

  it("changes nothing while one rejects the current password", async () => {
    await schedule(pooled);
    pooler = () => false;

    assert.match(await outcome(), /^failed: The current value .* pooler/);
    assert.deepEqual(changes, []);
  });

  it("waits for one that learns the password late", async () => {
    await schedule(pooled);
    let tries = 0;
    pooler = (password) => password === "first" || (tries += 1) > 1;

    assert.match(await outcome(), /^succeeded/);
  });

  for (const [at, what] of ["change", "restoration"].entries()) {
    it(`restores the password and waits for a retry, with a new leader after the ${what}`, async () => {
      await schedule(pooled);
      onChange = () => {
        if (changes.length !== at + 1) return;
        void leader.upkeep.close();
        leader = elect();
      };

      assert.match(await outcome(), /^failed: The rotation was taken back/);
      pooler = (password) => password !== "first";
      assert.match(await outcome(), /^failed/);
      await node.call("RetryRotation", { secretId });
      await leader.settle();
      assert.equal(leader.run(secretId)?.state, "succeeded");
    });
  }

  it("stays with the current user if users alternate", async () => {
    strategy = alternatingUsers;
    const admin = JSON.stringify({ ...login, username: "admin" });
    await schedule({ ...pooled, masterarn: "admin" }, { admin });

    assert.match(await outcome(), /^failed: The rotation was taken back/);
  });

  it("finishes if the server rejects the old password, and reports that until it is repaired", async () => {
    await schedule(pooled);
    onChange = () => {
      if (passwordOf("app") !== "first") return;
      changes.pop();
      throw new RotationError("refused", "A password may not be reused");
    };

    assert.match(await outcome(), /^succeeded/);
    const history = await node.call("DescribeRotation", { secretId });
    for (const report of [history, await followUpProblems(node.group.view)]) {
      assert.match(JSON.stringify(report), /could not be restored.*pooler/);
    }
    pooler = () => true;
    await outcome();
    assert.deepEqual(await followUpProblems(node.group.view), []);
  });

  const variables = (host: string) => ({
    "app/DB_HOST": host,
    "app/DB_PORT": "5433",
    "app/DB_PASSWORD": `{{holdfast:${secretId}#password}}`,
    "app/.environment": "{}",
  });

  for (const [what, sameServer, host, denied, verdict] of [
    ["an unknown address", [], "new", "none", "fails"],
    ["a stored address", ["NEW:5433"], "new", "none", undefined],
    ["a login without the list", undefined, "new", "none", "untried"],
    ["an unreadable host", [], "new", "app/DB_HOST", undefined],
    ["an unreadable port", [], "db", "app/DB_PORT", undefined],
    ["an unreadable login", [], "new", secretId, undefined],
    ["an unreadable environment", [], "new", "app/-", undefined],
  ] as const) {
    it(`${verdict === "fails" ? "holds" : "runs"} a scheduled rotation with ${what}`, async () => {
      const Resource = `arn:aws:secretsmanager:*:*:secret:${denied}*`;
      const statements = [
        { Effect: "Allow", Action: "*", Resource: "*" },
        { Effect: "Deny", Action: "secretsmanager:GetSecretValue", Resource },
      ];
      const { principal } = await addUser(node, "owner", { statements });
      await schedule({ sameServer }, variables(host), principal);

      const { findings = [], complete } = await node.call("CheckRotation", { secretId }, principal);
      await outcome();

      const moved = findings.find(({ sentence }) => sentence?.includes("another address"));
      assert.deepEqual([moved?.verdict, changes.length], [verdict, verdict === "fails" ? 0 : 1]);
      if (verdict !== undefined) assert.equal(complete, verdict === "untried");
    });
  }
});
