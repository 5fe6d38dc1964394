// The secrets of an imaginary shop in three environments, for the screenshots.
import type { Harness } from "./browser.ts";

const everything = { Effect: "Allow", Action: "secretsmanager:*", Resource: "*" };

function secretsOf(stage: string): Record<string, readonly [description: string, value: unknown]> {
  const isLive = stage === "prod";
  const host = `orders.${stage}.db.internal`;
  const database = { engine: "postgres", host, port: 5432, dbname: "orders", username: "shop" };
  const payments = {
    api_key: `example-${stage}-51Hq8vT2eKm`,
    currency: "EUR",
    ...(stage !== "staging" && { webhook_secret: `example-${stage}-9f2c4b` }),
  };
  return {
    database: ["Orders database", { ...database, password: `${stage}-kT9vQ2mXw7Lp` }],
    payments: ["Payment provider", payments],
    "session-key": ["Signs session cookies", `${stage}-3f9a1c7e5b2d8046`],
    smtp: ["Transactional mail", { host: "smtp.example.com", password: "example-Zr41" }],
    ...(!isLive && { "feature-flags": ["SDK key of the flag service", "example-sdk-key"] }),
    ...(isLive && {
      cache: ["Redis for carts", { engine: "redis", host: "cache.internal", password: "x7Qe" }],
      "tls/certificate": ["Wildcard certificate", "-----BEGIN CERTIFICATE-----\nMIIB…\n"],
      "workers/queue": ["Message broker", "amqps://worker:example@queue.internal"],
    }),
  };
}

/** A name that begins with `!` is a setting. */
function variablesOf(stage: string): Record<string, string> {
  return {
    "!API_URL": `https://${stage}.example.com`,
    "!APP_FEATURES": '{"checkout-v2":true}',
    CONNECTION_URL: "postgres://shop:{{holdfast:./database#password|url}}@db.internal/orders",
    "!LOG_LEVEL": stage === "dev" ? "debug" : "info",
    ...(stage !== "staging" && { MAPS_KEY: `example-${stage}-7Hq2` }),
    "!PORT": "3000",
  };
}

export async function seedSecrets(harness: Harness): Promise<void> {
  const token = await harness.createUser("deploy-pipeline", [everything]);
  const pipeline = harness.clientFor({ token });
  const reader = harness.clientFor({ token: await harness.createUser("checkout", [everything]) });
  const replicas = harness.regions.slice(1).map((region) => ({ region }));
  for (const stage of ["dev", "staging", "prod"]) {
    for (const [name, secretString] of Object.entries(variablesOf(stage))) {
      const tags = name.startsWith("!") ? [{ key: "holdfast:plain", value: "true" }] : [];
      await pipeline.createSecret({
        name: `shop/${stage}/${name.replace("!", "")}`,
        secretString,
        tags,
      });
    }
    for (const [suffix, [description, value]] of Object.entries(secretsOf(stage))) {
      const name = `shop/${stage}/${suffix}`;
      const tags = [
        { key: "env", value: stage },
        { key: "team", value: suffix === "payments" ? "billing" : "checkout" },
      ];
      const isReplicated = stage === "prod" && suffix !== "smtp";
      await pipeline.createSecret({
        name,
        description,
        tags,
        secretString: typeof value === "string" ? value : JSON.stringify(value),
        addReplicaRegions: isReplicated ? replicas : [],
      });
      await reader.getSecretValue({ secretId: name });
    }
  }
  const secretId = "shop/prod/payments";
  for (const client of [harness.client, pipeline]) {
    const { randomPassword = "" } = await client.getRandomPassword({ excludePunctuation: true });
    const value = { api_key: randomPassword, currency: "EUR", webhook_secret: "example-9f2c4b" };
    await client.putSecretValue({ secretId, secretString: JSON.stringify(value) });
  }
  const others = ["analytics/warehouse", "ci/registry-token", "ci/signing-key", "infra/dns-token"];
  for (const name of [...others, "status-page-token", "legacy/ftp", "legacy/crm"]) {
    await pipeline.createSecret({ name, secretString: "example" });
  }
  await pipeline.deleteSecret({ secretId: "legacy/ftp", recoveryWindowInDays: 7 });
  await pipeline.deleteSecret({ secretId: "legacy/crm" });
}
