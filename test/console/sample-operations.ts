// Rotations, identities, keys and a second region for the secrets of sample-secrets.ts.
import type { Harness } from "./browser.ts";

function policyOf(...statements: readonly object[]): string {
  return JSON.stringify({ Version: "2012-10-17", Statement: statements }, undefined, 2);
}

export async function seedOperations({ client }: Harness): Promise<void> {
  for (const [secretId, scheduleExpression] of Object.entries({
    "shop/prod/session-key": "rate(12 hours)",
    "shop/staging/session-key": "rate(7 days)",
    "shop/dev/session-key": "rate(30 days)",
    "ci/signing-key": "cron(0 2 ? * SUN *)",
    "infra/dns-token": "cron(0 8 1 * ? *)",
  })) {
    const rotationRules = { scheduleExpression };
    await client.rotateSecret({ secretId, rotationLambdaArn: "random-value", rotationRules });
  }
  // It fails without connecting to anything, because the value names no host.
  await client.rotateSecret({
    secretId: "analytics/warehouse",
    rotationLambdaArn: "postgres-single-user",
    rotationRules: { automaticallyAfterDays: 30 },
  });

  const Action = ["secretsmanager:GetSecretValue", "secretsmanager:DescribeSecret"];
  for (const [team, stage] of Object.entries({ developers: "dev", "on-call": "prod" })) {
    const [group, policyName] = [`group/${team}`, `read-shop-${stage}`];
    const Resource = `arn:aws:secretsmanager:*:*:secret:shop/${stage}/*`;
    await client.createGroup({ group });
    await client.putPolicy({
      policyName,
      policyDocument: policyOf({ Effect: "Allow", Action, Resource }),
    });
    await client.attachPolicy({ holder: group, policyName });
  }
  const principal = "user/storefront";
  await client.createPrincipal({ principal, tags: [{ key: "team", value: "checkout" }] });
  await client.createPrincipal({ principal: "role/release" });
  await client.addToGroup({ principal, group: "group/developers" });
  await client.attachPolicy({ holder: "role/release", policyName: "read-shop-prod" });
  await client.createAccessKey({ principal });
  await client.createToken({
    principal,
    description: "Preview deployments",
    lifetimeSeconds: 2_592_000,
  });

  await client.createKey({
    aliasName: "alias/payments",
    description: "Card processor credentials",
  });
  await client.createKey({ aliasName: "alias/analytics", description: "Warehouse logins" });
  await client.enableKeyRotation({ keyId: "alias/payments" });
  await client.rotateKeyOnDemand({ keyId: "alias/payments" });
}
