// Every method of every public service, and every AWS operation, asked over the wires of a real
// node by every kind of caller: those who do not prove who they are, those who do, and everybody
// while the node is sealed. More of what policies decide is asked of the dispatcher in
// services/authorization/decision-matrix.slow.test.ts.
import assert from "node:assert/strict";
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, describe, it } from "mocha";
import { systemEntropy } from "../../../src/base/entropy.ts";
import { nodeSocketOf } from "../../../src/contract/local/node-order.ts";
import { packageFolder } from "../../../src/base/package-folder.ts";
import { publicService } from "../../../src/contract/public-services.ts";
import { callNode } from "../../../src/cli/local/operator-socket.ts";
import { HoldfastClient } from "../../../src/client/client.ts";
import { mintAccessKey, mintToken } from "../../../src/core/crypto/credential-text.ts";
import type {
  AccessOperations,
  BackupOperations,
  ClusterOperations,
  KeysOperations,
  RegionsOperations,
  RotationOperations,
  SecretsManagerOperations,
  WatchOperations,
} from "../../../src/generated/public-contract.ts";
import { secretOperationNames, listPermitted } from "../../../src/contract/operations.ts";
import { home, startWholeNode, type WholeNode } from "../../conformance/one-node-region.ts";
import { policyText } from "../access/example-policy.ts";
import { askedActions, furtherActions, type AskedName } from "../services/access/asked-actions.ts";
import { drafts } from "../services/access/asked-operations.ts";
import { bearer, CallerMaker, everything, type SigningKey } from "./made-callers.ts";
import { askedSecrets, mayDo, provenKinds, teamOfSecrets } from "./proven-callers.ts";
import {
  askOverHttps,
  GrpcWire,
  methods,
  type AwsOperationName,
  type GrpcCaller,
  type HttpsCaller,
  type Verdict,
} from "./public-callers.ts";
import { until } from "../../support/waiting.ts";

type MethodName = keyof (AccessOperations &
  BackupOperations &
  ClusterOperations &
  KeysOperations &
  RegionsOperations &
  RotationOperations &
  SecretsManagerOperations &
  WatchOperations);

/** A method without a row does not compile. */
const requests: Readonly<Record<MethodName, object>> = {
  ...drafts,
  Create: {},
  Status: {},
  Watch: {},
};

/** What the AWS endpoint answers, with the method that is the same. */
const awsOperations: readonly (readonly [AwsOperationName, AskedName])[] = [
  ...secretOperationNames.map((name) => [name, name] as const),
  ["AssumeRole", "AssumeRole"],
  ["GetCallerIdentity", "WhoAmI"],
];

const methodNames = [...methods.keys()] as readonly MethodName[];

let node: WholeNode;
let client: HoldfastClient;
let callers: CallerMaker;

/** Operations that do what another one does, and so need its action too. */
const alsoNeeded: Partial<Record<AskedName, readonly string[]>> = {
  ProtectRegion: ["holdfast:ShareIdentities"],
  RecreateSecret: ["secretsmanager:CreateSecret"],
  CreateLeasedSecret: ["secretsmanager:CreateSecret", "secretsmanager:GetSecretValue"],
  CheckReadiness: ["secretsmanager:ListSecrets"],
};

describe("callers of a real node", () => {
  before(async () => {
    node = await startWholeNode();
    const { grpc, tls, credentials } = node;
    client = new HoldfastClient({ endpoints: [grpc], ca: tls.cert, token: credentials.token });
    const isOpen = async (): Promise<boolean> =>
      (await client.clusterStatus().catch(() => undefined))?.locked === false;
    await until("the node has keys", isOpen);
    callers = new CallerMaker(node, client);
    for (const name of askedSecrets) {
      await client.createSecret({ name, secretString: "hunter2", tags: [teamOfSecrets] });
    }
    await client.createPrincipal({ principal: "user/target" });
    const Principal = { AWS: home.account };
    const trustPolicy = policyText({ Effect: "Allow", Principal, Action: "sts:AssumeRole" });
    await client.createPrincipal({ principal: "role/target", trustPolicy });
  });

  after(async () => {
    client[Symbol.dispose]();
    await node[Symbol.asyncDispose]();
  });

  it("are asked about every service that the contract has", () => {
    const folder = join(packageFolder(), "proto/holdfast/v1");
    const contract = readdirSync(folder).map((file) => readFileSync(join(folder, file), "utf8"));
    const namesAfter = (word: string): readonly (string | undefined)[] =>
      [...contract.join("\n").matchAll(new RegExp(`^ *${word} (\\w+)`, "gm"))].map(
        ([, name]) => name,
      );
    const services = namesAfter("service");
    const served = new Set([...methods.values()].map(({ path }) => path.split(/[./]/)[3]));

    // Teams serve that one, and nodes call it.
    assert.deepEqual(new Set(services), new Set([...served, "RotationFunction"]));
    assert.deepEqual([...methods.keys()].sort(), Object.keys(requests).sort());
    const ofTeams = Object.keys(publicService("RotationFunction"));
    assert.deepEqual(namesAfter("rpc").toSorted(), [...methods.keys(), ...ofTeams].sort());
  });

  const strangers: Readonly<Record<string, () => GrpcCaller | Promise<GrpcCaller>>> = {
    nobody: () => ({}),
    "a node of the region, which is nobody here": () => ({ isPeer: true }),
    "who shows something else than a token": () => ({ authorization: "Basic aG9sZDpmYXN0" }),
    "who shows an access key": () => ({
      authorization: `Bearer ${node.credentials.secretAccessKey}`,
    }),
    "who shows a token of nobody": () => bearer(mintToken(systemEntropy).token),
    "who shows the token of another with one letter changed": async () => {
      const { token } = await callers.user();
      return bearer(token.replace(/.(?=.{20}$)/, (letter) => (letter === "A" ? "B" : "A")));
    },
    "a user who was disabled": async () => {
      const { principal, token } = await callers.user(everything);
      await client.updatePrincipal({ principal, disabled: true });
      return bearer(token);
    },
    "a user whose token is off": async () => {
      const { principal, token, tokenId } = await callers.user(everything);
      await client.updateToken({ principal, tokenId, active: false });
      return bearer(token);
    },
    "a user whose token was taken away": async () => {
      const { principal, token, tokenId } = await callers.user(everything);
      await client.deleteToken({ principal, tokenId });
      return bearer(token);
    },
    "whoever was in a session that was ended": async () => {
      const { principal, token } = await callers.session([everything]);
      await client.endSessions({ principal });
      return bearer(token);
    },
    "whoever shows the session token alone": async () => {
      const { key } = await callers.session([everything]);
      const sessionToken = key.headers?.["x-amz-security-token"] ?? "";
      return bearer(`hfs_${key.accessKeyId}_${"A".repeat(40)}_${sessionToken}`);
    },
  };
  for (const [who, caller] of Object.entries(strangers)) {
    it(`are not let in anywhere: ${who}`, async () => {
      const shown = await caller();
      const expected =
        shown.authorization === undefined ? "missing_authentication" : "unrecognized_client";

      assert.deepEqual(await verdicts(shown), everywhere(expected));
    });
  }

  it("are not let in anywhere once the time of their token or session is over", async () => {
    const { principal } = await callers.user(everything);
    const { token = "" } = await client.createToken({ principal, lifetimeSeconds: 60 });
    const session = await callers.session([everything]);
    const { now } = Date;
    // The node runs in this process: it is an hour later for it, too.
    Date.now = () => now() + 3_600_000;
    try {
      assert.deepEqual(await verdicts(bearer(token)), everywhere("unrecognized_client"));
      assert.deepEqual(await verdicts(bearer(session.token)), everywhere("credentials_expired"));
      for (const [operation] of awsOperations) {
        const answer = await askOverHttps(node, operation, session.key);
        assert.equal(answer, "ExpiredTokenException", operation);
      }
    } finally {
      Date.now = now;
    }
  });

  for (const kind of provenKinds) {
    it(`may do what the rule says, and no more, on both wires: ${kind.who}`, async () => {
      const { token } = await kind.make(callers, client);
      const expected = methodNames.map(
        (name) => [name, mayDo(kind, name) ? "allowed" : "access_denied"] as const,
      );
      assert.deepEqual(await verdicts(bearer(token)), new Map(expected));

      // Made anew: one of the operations takes a policy away.
      const { key } = await kind.make(callers, client);
      for (const [operation, method] of awsOperations) {
        const wanted = mayDo(kind, method) ? "allowed" : "AccessDeniedException";
        assert.equal(await askOverHttps(node, operation, key), wanted, operation);
      }
    });
  }

  it("are let in by a policy on what they ask, and on nothing else", async () => {
    const { principal, token, key } = await callers.user(everything);
    const onWires = new Map(awsOperations.map(([operation, method]) => [method, operation]));
    for (const name of methodNames) {
      const [action, about] = askedActions[name];
      if (["anybody", "unless denied", "web identity", "rule"].includes(about)) continue;
      const further = [...Object.values(furtherActions), ...(alsoNeeded[name] ?? [])];
      const Action = [action, ...further, "holdfast:PutPolicy"];
      for (const [statement, wanted] of [
        [{ ...everything, Action }, "allowed"],
        [{ Effect: "Allow", NotAction: [action, listPermitted], Resource: "*" }, "access_denied"],
      ] as const) {
        await callers.allow(principal, statement);
        assert.equal((await verdicts(bearer(token), [name])).get(name), wanted, name);
        const operation = onWires.get(name);
        if (operation === undefined) continue;
        const answer = await askOverHttps(node, operation, key);
        assert.equal(answer === "AccessDeniedException", wanted === "access_denied", operation);
      }
    }
  });

  const signers: Readonly<
    Record<string, readonly [expected: Verdict, () => HttpsCaller | Promise<HttpsCaller>]>
  > = {
    nobody: ["MissingAuthenticationTokenException", () => ({ authorization: "" })],
    "a node of the region": [
      "MissingAuthenticationTokenException",
      () => ({ authorization: "", isPeer: true }),
    ],
    "who shows a token": [
      "IncompleteSignatureException",
      () => ({ authorization: `Bearer ${node.credentials.token}` }),
    ],
    "who signs with a key of nobody": [
      "UnrecognizedClientException",
      () => mintAccessKey(systemEntropy),
    ],
    "who signs with another secret": [
      "InvalidSignatureException",
      () => ({ ...keyOf(node.credentials), secretAccessKey: "x".repeat(40) }),
    ],
    "who signed six minutes ago": [
      "InvalidSignatureException",
      () => ({ ...keyOf(node.credentials), at: Date.now() - 360_000 }),
    ],
    "a user who was disabled": [
      "UnrecognizedClientException",
      async () => {
        const { principal, key } = await callers.user(everything);
        await client.updatePrincipal({ principal, disabled: true });
        return key;
      },
    ],
    "a user whose key is off": [
      "UnrecognizedClientException",
      async () => {
        const { principal, key } = await callers.user(everything);
        const { accessKeyId } = key;
        await client.updateAccessKey({ principal, accessKeyId, active: false });
        return key;
      },
    ],
    "whoever is in a session, without its token": [
      "UnrecognizedClientException",
      async () => keyOf((await callers.session([everything])).key),
    ],
    "whoever was in a session that was ended": [
      "UnrecognizedClientException",
      async () => {
        const { principal, key } = await callers.session([everything]);
        await client.endSessions({ principal });
        return key;
      },
    ],
  };
  for (const [who, [expected, caller]] of Object.entries(signers)) {
    it(`are told ${expected} by every AWS operation: ${who}`, async () => {
      const shown = await caller();
      for (const [operation] of awsOperations) {
        assert.equal(await askOverHttps(node, operation, shown), expected, operation);
      }
    });
  }

  it("are told nothing by a sealed node but how it is, whoever they are", async () => {
    const socket = nodeSocketOf(join(node.folder, "rows"));
    await callNode({ socket, userId: undefined }, { kind: "lock" });
    const status = (expected: Verdict) => (name: string) => name === "Status" && expected;

    const { credentials } = node;
    const ofAdministrator = await verdicts(bearer(credentials.token));
    assert.deepEqual(ofAdministrator, everywhere("node_locked", status("allowed")));
    const ofNobody = await verdicts({});
    assert.deepEqual(ofNobody, everywhere("node_locked", status("missing_authentication")));
    for (const [operation] of awsOperations) {
      const answer = await askOverHttps(node, operation, keyOf(credentials));
      assert.equal(answer, "ServiceUnavailableException", operation);
    }
  });
});

function keyOf({ accessKeyId, secretAccessKey }: SigningKey): SigningKey {
  return { accessKeyId, secretAccessKey };
}

/** The same verdict of every method, unless `other` has another. */
function everywhere(
  verdict: Verdict,
  other: (name: string) => Verdict | false = () => false,
): ReadonlyMap<string, Verdict> {
  return new Map([...methods.keys()].map((name) => [name, other(name) || verdict]));
}

async function verdicts(
  caller: GrpcCaller,
  names: readonly string[] = [...methods.keys()],
): Promise<ReadonlyMap<string, Verdict>> {
  using wire = new GrpcWire(node, caller);
  const found = names.map(async (name) => {
    const method = methods.get(name);
    assert.ok(method !== undefined, `the contract has ${name}`);
    return [name, await wire.ask(method, requests[name as MethodName])] as const;
  });
  return new Map(await Promise.all(found));
}
