// Leased logins differ between two runs, because a failover gives each reader another. So each run
// checks that its database has exactly the logins that were read, and neither revoked nor expired.
import assert from "node:assert/strict";
import { policyText } from "../../../core/access/example-policy.ts";
import { allow } from "../protected-fleet.ts";
import { authenticate, clientOf } from "./clients.ts";
import type { Step, StepContext, StepMakers } from "./workload.ts";

export const leasedName = "app/leased";
const secretId = leasedName;
const lessee = "user/lessee";

export interface Login {
  readonly holder: string;
  readonly password: string;
  readonly expiresAt: string;
}

/** Does the leader's background work first. */
export async function checkLogins({
  region,
  logins,
  databaseUsers,
}: Pick<StepContext, "region" | "databaseUsers" | "logins">): Promise<void> {
  const { store, revoker } = region.leases.of(
    region.group.view.secret(leasedName) ?? assert.fail("the leased secret is lost"),
  );
  if (store.isOutdated()) await store.advance();
  await revoker.doWhatIsDue();
  for (const [username, { expiresAt }] of logins) {
    if (Date.parse(expiresAt) <= region.parts.clock.now()) logins.delete(username);
  }
  const expected = new Map([...logins].map(([username, { password }]) => [username, password]));
  assert.deepEqual({ databaseUsers }, { databaseUsers: expected });
}

/** No disaster excuses a failure. */
function step(text: string, work: (context: StepContext) => Promise<void>): () => Step {
  const run = async (context: StepContext): Promise<void> => {
    await checkLogins(context);
    await assert.doesNotReject(work(context), text);
    await checkLogins(context);
  };
  return () => ({ text, changes: [], run });
}

const read = step(
  `Read ${leasedName} as two holders`,
  async ({ region, client, wallet, logins }) => {
    const principal = authenticate(region, wallet.get(lessee) ?? { token: "" });
    assert.ok(principal !== undefined, `${lessee} is not authenticated`);
    const readers = { administrator: client, [lessee]: clientOf(region, principal) };
    for (const [holder, reader] of Object.entries(readers)) {
      const { secretString = "" } = await reader.getSecretValue({ secretId });
      const login = JSON.parse(secretString) as Login & { username: string };
      logins.set(login.username, { ...login, holder });
    }
  },
);

export const leaseSteps: StepMakers = [
  read,
  read,
  read,
  step(`Revoke the logins of ${lessee}`, async ({ client, logins }) => {
    await client.revokeLeases({ secretId, who: lessee });
    for (const [username, { holder }] of logins) if (holder === lessee) logins.delete(username);
  }),
  step("Revoke the oldest login", async ({ client, logins }) => {
    const [leaseId] = logins.keys();
    if (leaseId === undefined) return;
    await client.revokeLeases({ secretId, leaseId });
    logins.delete(leaseId);
  }),
];

export const createLeased = (): Step => ({
  text: `Create ${leasedName}, which ${lessee} may read`,
  changes: [],
  run: async ({ client, wallet }) => {
    const superuser = "app/superuser";
    const login = { engine: "postgres", host: "db.invalid", username: "root", password: "root" };
    await client.createSecret({ name: superuser, secretString: JSON.stringify(login) });
    const terms = { databaseRole: "app", periodSeconds: 600, graceSeconds: 1_200 };
    await client.createLeasedSecret({ name: leasedName, superuser, ...terms });
    await client.createPrincipal({ principal: lessee });
    const Principal = { AWS: `arn:aws:iam::000000000000:${lessee}` };
    const resourcePolicy = policyText({ ...allow("secretsmanager:GetSecretValue"), Principal });
    await client.putResourcePolicy({ secretId, resourcePolicy });
    const { token = "" } = await client.createToken({ principal: lessee });
    wallet.set(lessee, { token });
  },
});
