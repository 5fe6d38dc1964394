// A caller like a typical workload: a session of a role that may read only some of the secrets.
import { localAccount } from "../../cluster/local/shape.ts";
import { regionName, type BenchRegion } from "./bench-region.ts";
import type { Access } from "./orders.ts";
import { inParallel } from "./team.ts";

export async function roleSession(region: BenchRegion): Promise<Access> {
  using client = region.client();
  const role = "role/reader";
  const [session] = await createRole(region, "reader", 1);
  await client.putPolicy({
    policyName: "read-bench",
    policyDocument: allow({
      Action: ["secretsmanager:GetSecretValue", "secretsmanager:DescribeSecret"],
      Resource: `arn:aws:secretsmanager:${regionName}:${localAccount}:secret:bench/*`,
    }),
  });
  await client.attachPolicy({ policyName: "read-bench", holder: role });
  return session;
}

/** Creates `role/NAME` without permissions, and returns `count` sessions of it. */
export async function createRole(
  region: BenchRegion,
  name: string,
  count: number,
): Promise<[Access, ...Access[]]> {
  using client = region.client();
  const [user, role] = [`user/${name}-deployer`, `role/${name}`];
  await client.createPrincipal({ principal: user });
  await client.createPrincipal({
    principal: role,
    trustPolicy: allow({
      Action: "sts:AssumeRole",
      Principal: { AWS: `arn:aws:iam::${localAccount}:${user}` },
    }),
  });
  using deployer = region.client((await client.createToken({ principal: user })).token);
  const sessions: Access[] = [];
  await inParallel(count, async (at) => {
    const session = await deployer.assumeRole({ role, sessionName: `bench-${at}` });
    const { token = "", accessKeyId = "", secretAccessKey = "", sessionToken = "" } = session;
    sessions.push({ ...region.access, token, accessKeyId, secretAccessKey, sessionToken });
  });
  return sessions as [Access, ...Access[]];
}

function allow(statement: object): string {
  return JSON.stringify({ Version: "2012-10-17", Statement: [{ Effect: "Allow", ...statement }] });
}
