// Gives random callers random rights on a random environment, and asks three sources who its
// readers are: `who-can`, the guard of protected environments, and the real reads.
import assert from "node:assert/strict";
import type { HoldfastClient } from "../../../../../src/client/client.ts";
import { policyText } from "../../../../core/access/example-policy.ts";
import { Random } from "../../../../nemesis/random.ts";
import { FleetInProcess } from "../../../replication/fleet-in-process.ts";
import { authenticate, clientOf } from "../../../replication/oracle/clients.ts";
import { allow, deny, from } from "../../../replication/protected-fleet.ts";
import { define, put, times } from "../../shop.ts";
import { addPrincipal, keyPolicyFor, secretsIn, teamTag } from "./application.ts";
import { readEnvironment, run, unlessRefused, type Environment } from "./reads.ts";
import { writeWith, type Outcome } from "./stage.ts";

const folder = "prod/";
const definition = `${folder}.environment`;
const administrator = "user/administrator";
const iam = "arn:aws:iam::000000000000";
const getValue = "secretsmanager:GetSecretValue";
const hasTag = { StringEquals: { [`aws:ResourceTag/${teamTag.key}`]: teamTag.value } };
const hasAlias = { "ForAnyValue:StringEquals": { "kms:ResourceAliases": "alias/app" } };

/** Each statement has the chance with which a policy has it. */
const statements: readonly (readonly [share: number, statement: object])[] = [
  [0.3, allow(getValue)],
  [0.3, allow(getValue, secretsIn(folder))],
  [0.3, allow(getValue, secretsIn("shared/"))],
  [0.3, allow(getValue, secretsIn("keys/"))],
  [0.25, allow(getValue, "*", hasTag)],
  [0.3, allow("secretsmanager:DescribeSecret")],
  [0.4, allow("secretsmanager:ListSecrets")],
  [0.3, allow("kms:Decrypt")],
  [0.3, allow("kms:Decrypt", "*", hasAlias)],
  [0.15, deny("*", secretsIn(definition))],
  [0.05, deny(getValue, secretsIn(definition))],
  [0.05, deny(getValue, `arn:aws:secretsmanager:*:*:secret:${folder}-??????`)],
  [0.05, deny(getValue, secretsIn("shared/HOST"))],
  [0.05, deny("secretsmanager:DescribeSecret")],
  [0.05, deny("secretsmanager:ListSecrets")],
  [0.05, deny("kms:*")],
];

class Case {
  readonly #random: Random;
  readonly #client: HoldfastClient;
  /** Says how the case was built, for the message of a failure. */
  readonly log: string[] = [];

  constructor(random: Random, client: HoldfastClient) {
    this.#random = random;
    this.#client = client;
  }

  /** Returns the names of the secrets, with the definition. */
  async storeEnvironment(): Promise<readonly string[]> {
    const random = this.#random;
    await this.#client.createKey({ aliasName: "alias/app" });
    const include = random.isTrue(0.6) ? ["shared/"] : [];
    const uses = random.isTrue(0.3) ? ["keys/MAIL"] : [];
    const hasOwn = include.length === 0 || random.isTrue(0.7);
    const values = {
      "shared/HOST": "shared host",
      "shared/PORT": "shared port",
      "keys/MAIL": "mail",
      ...(hasOwn && { "prod/HOST": "own host" }),
      ...(hasOwn && random.isTrue(0.5) && { "prod/db": '{"user":"own user"}' }),
      ...(uses.length > 0 && random.isTrue(0.6) && { "prod/MAIL": "{{holdfast:keys/MAIL}}" }),
    };
    const changes = Object.entries(values).map(([name, value]) =>
      put(name, value, {
        ...(random.isTrue(0.85) && { tags: [teamTag] }),
        ...(random.isTrue(0.15) && { kmsKeyId: "alias/app" }),
      }),
    );
    await this.#client.changeSecrets({ changes });
    await this.#client.changeSecrets({ changes: [define(folder, { include, uses })] });
    const isTagged = random.isTrue(0.6);
    if (isTagged) await this.#client.tagResource({ secretId: definition, tags: [teamTag] });
    await this.#client.setEnvironmentProtection({ name: folder, isProtected: true });
    this.log.push(JSON.stringify({ include, uses, isTagged, changes }));
    for (const prefix of ["shared/", "keys/MAIL"].filter(() => random.isTrue(0.6))) {
      await this.#client.putGrant({ holder: `readers/${folder}`, level: "read", prefix });
      this.log.push(`${prefix} is shared`);
    }
    return [...Object.keys(values), definition];
  }

  /** Returns each caller's token, by name. */
  async addCallers(): Promise<ReadonlyMap<string, string>> {
    const random = this.#random;
    const group = "group/team";
    await this.#client.createGroup({ group });
    await this.#giveRights(group);
    const tokens = new Map<string, string>();
    for (const principal of times(4, (at) => `${random.one(["user", "role"])}/caller${at}`)) {
      tokens.set(principal, (await addPrincipal(this.#client, principal, {})).token);
      await this.#giveRights(principal);
      if (principal.startsWith("user/") && random.isTrue(0.4)) {
        await this.#client.addToGroup({ group, principal });
        this.log.push(`${principal} is in ${group}`);
      }
    }
    const request = {
      prefix: random.one([folder, folder, "shared/"]),
      level: random.one(["list", "read", "read", "write"]),
      name: "deploy",
    };
    const { token, serviceToken } = await this.#client.createServiceToken(request);
    assert.ok(token && serviceToken?.principal);
    this.log.push(`${serviceToken.principal}: ${JSON.stringify(request)}`);
    return tokens.set(serviceToken.principal, token);
  }

  async #giveRights(holder: string): Promise<void> {
    const random = this.#random;
    const grants = [folder, folder, "shared/", "keys/", "prod/HOST"]
      .filter(() => random.isTrue(0.25))
      .map((prefix) => ({ prefix, level: random.one(["list", "read", "read", "manage"]) }));
    for (const grant of grants) await this.#client.putGrant({ holder, ...grant });
    const chosen = statements.filter(([share]) => random.isTrue(share)).map(([, each]) => each);
    const policy = random.isTrue(0.7) ? chosen : [];
    if (policy.length > 0) {
      const policyDocument = policyText(...policy);
      await this.#client.putPolicy({ holder, policyName: "own", policyDocument });
    }
    const hasKeyGrant = random.isTrue(0.2);
    if (hasKeyGrant) {
      await this.#client.putKeyGrant({ keyId: "alias/app", holder, level: "decrypt" });
    }
    this.log.push(`${holder}: ${JSON.stringify({ grants, policy, hasKeyGrant })}`);
  }

  async putResourcePolicies(secrets: readonly string[], callers: readonly string[]): Promise<void> {
    const random = this.#random;
    const someCallers = () => callers.filter(() => random.isTrue(0.3));
    const decrypting = someCallers();
    await this.#client.putKeyPolicy({ keyId: "alias/app", policy: keyPolicyFor(decrypting) });
    this.log.push(`The key's policy allows ${decrypting.join()}`);
    for (const secretId of secrets.filter(() => random.isTrue(0.3))) {
      const named = someCallers().map((each) => `${iam}:${each}`);
      const statement =
        named.length > 0
          ? { ...random.one([allow, deny])(getValue), Principal: { AWS: named } }
          : { ...allow(getValue), Principal: { AWS: "*" } };
      await this.#client.putResourcePolicy({ secretId, resourcePolicy: policyText(statement) });
      this.log.push(`${secretId}: ${JSON.stringify(statement)}`);
    }
  }
}

async function findRealReaders(
  { served, origins }: Environment,
  callers: ReadonlyMap<string, HoldfastClient>,
): Promise<string[]> {
  const isAllInherited = [...origins.values()].every((name) => !name.startsWith(folder));
  const readers = [];
  for (const [name, caller] of callers) {
    if (Object.keys(served.get(name) ?? assert.fail()).length === 0) continue;
    // Someone who may only list the own folder is no reader. Its only secret is the definition.
    const mayOnlyList =
      isAllInherited &&
      !(await caller.getSecretValue({ secretId: definition }).catch(unlessRefused));
    if (!mayOnlyList) readers.push(name);
  }
  return readers.sort();
}

async function askWhoCan(client: HoldfastClient): Promise<string[]> {
  const { entries, nextToken } = await client.listSecretAccess({ secretId: folder });
  assert.equal(nextToken, undefined);
  const names = new Set(entries.map(({ principal }) => String(principal)));
  return [...names].filter((each) => each !== administrator).sort();
}

/** Nobody but the administrator may decrypt with this key. */
async function createClosedKey(client: HoldfastClient): Promise<string> {
  const others = { ArnNotEquals: { "aws:PrincipalArn": `${iam}:${administrator}` } };
  const policy = keyPolicyFor([], { ...deny("kms:Decrypt", "*", others), Principal: { AWS: "*" } });
  await client.createKey({ aliasName: "alias/closed", policy });
  return "alias/closed";
}

/** A rejection names up to three readers, and counts the others. It calls a token by its name. */
function requireNamed({ kind, message = "" }: Outcome, readers: readonly string[], report: string) {
  const named = message.match(/\b(?:user|role)\/[\w-]+|the service token deploy/g) ?? [];
  const names = readers.map((each) =>
    each.startsWith("user/service-token-") ? "the service token deploy" : each,
  );
  const [, more = 0] = /(\d+) more of its readers/.exec(message) ?? [];
  assert.deepEqual(
    {
      kind,
      count: named.length + Number(more),
      named: named.filter((each) => names.includes(each)).length,
    },
    {
      kind: readers.length > 0 ? "rejected" : "accepted",
      count: readers.length,
      named: Math.min(3, readers.length),
    },
    `The write locks out: ${readers.join(", ")}\nThe guard says: ${message}\n${report}`,
  );
}

/** Returns how many of the five callers are readers. */
export async function compareReaders(seed: number): Promise<number> {
  const region = (await FleetInProcess.open(from)).region(from);
  const client = clientOf(region);
  const drawn = new Case(new Random(seed), client);
  const secrets = await drawn.storeEnvironment();
  const tokens = await drawn.addCallers();
  await drawn.putResourcePolicies(secrets, [...tokens.keys()]);
  const callers = new Map(
    Array.from(tokens, ([name, token]) => [
      name,
      clientOf(region, authenticate(region, { token }) ?? assert.fail()),
    ]),
  );

  const before = (await readEnvironment(folder, client, callers)) ?? assert.fail();
  const readers = await findRealReaders(before, callers);
  const report = drawn.log.join("\n");

  const listed = await askWhoCan(client);
  assert.deepEqual(
    listed,
    readers,
    `who-can lists: ${listed.join(", ")}\nThe real read serves: ${readers.join(", ")}\n${report}`,
  );

  // No reader can do without a secret that it gets now.
  const kmsKeyId = await createClosedKey(client);
  const move = { secretId: before.origins.get("HOST"), kmsKeyId };
  requireNamed(
    await writeWith(client, { operation: "UpdateSecret", request: move }),
    readers,
    report,
  );
  if (readers.length === 0) return 0;

  // A new secret does not stop a reader of the plain folder who cannot see that secret.
  const request = { name: `${folder}NEW`, secretString: "new", kmsKeyId };
  const outcome = await writeWith(client, { operation: "CreateSecret", request });
  if (outcome.kind === "rejected") {
    await client.createSecret({ ...request, overrideProtection: true });
  }
  const lockedOut = [];
  for (const [name, caller] of callers) {
    if (readers.includes(name) && !(await run(caller, folder))) lockedOut.push(name);
  }
  requireNamed(outcome, lockedOut, `The write adds a variable.\n${report}`);
  return readers.length;
}
