// A caller like a typical workload: a session of a role that may read only some of the secrets.
import { localAccount } from "../../cluster/local/shape.ts";
import { regionName, type BenchRegion } from "./bench-region.ts";
import type { Access } from "./orders.ts";

export async function roleSession(region: BenchRegion): Promise<Access> {
  using client = region.client();
  const [user, role] = ["user/deployer", "role/reader"];
  await client.createPrincipal({ principal: user });
  await client.createPrincipal({
    principal: role,
    trustPolicy: allow({
      Action: "sts:AssumeRole",
      Principal: { AWS: `arn:aws:iam::${localAccount}:${user}` },
    }),
  });
  await client.putPolicy({
    policyName: "read-bench",
    policyDocument: allow({
      Action: ["secretsmanager:GetSecretValue", "secretsmanager:DescribeSecret"],
      Resource: `arn:aws:secretsmanager:${regionName}:${localAccount}:secret:bench/*`,
    }),
  });
  await client.attachPolicy({ policyName: "read-bench", holder: role });
  using deployer = region.client((await client.createToken({ principal: user })).token);
  const session = await deployer.assumeRole({ role, sessionName: "bench" });
  const { token = "", accessKeyId = "", secretAccessKey = "", sessionToken = "" } = session;
  return { ...region.access, token, accessKeyId, secretAccessKey, sessionToken };
}

function allow(statement: object): string {
  return JSON.stringify({ Version: "2012-10-17", Statement: [{ Effect: "Allow", ...statement }] });
}
