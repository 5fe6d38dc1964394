// The three services of month.slow.test.ts, and the check that each gets its variables.
import assert from "node:assert/strict";
import { isDeepStrictEqual } from "node:util";
import { optionsFromEnvironment } from "../../src/client/environment.ts";
import { sdkFor } from "../system/sdk-client.ts";
import { eventually } from "../support/waiting.ts";
import { publicUrl, us, type Company, type Region, type Shell, type Variables } from "./company.ts";

export type Service = "shop" | "billing" | "mail";

/** The services that have not been retired. */
export const services: Service[] = ["shop", "billing", "mail"];

/** What production should hold now. A chapter that changes a variable says so here. */
export const production: Record<Service | "shared", Variables> = {
  shared: { LOG_LEVEL: "info", SENTRY_KEY: "sentry-7f3a9c41d2" },
  shop: { PORT: "3000" },
  billing: { STRIPE_KEY: "stripe-51b8e6f0aa" },
  mail: { LOG_LEVEL: "warn", SMTP_PASSWORD: "smtp-c09d44e1b7" },
};

export const credentials = new Map<Service, Variables>();
/** The services whose environment has a definition in the server. */
export const defined = new Set<Service>();

export function fields(json: unknown): Variables {
  return JSON.parse(String(json)) as Variables;
}

export async function importProduction(company: Company, admin: Shell): Promise<void> {
  for (const [name, variables] of Object.entries(production)) {
    company.write(
      "prod.env",
      Object.entries(variables)
        .map((each) => `${each.join("=")}\n`)
        .join(""),
    );
    await admin(`holdfast import prod.env -e ${name}/prod/ --yes`);
  }
}

export async function addService(company: Company, admin: Shell, service: Service): Promise<void> {
  const stages = service === "shop" ? ["dev", "prod"] : ["prod"];
  const lines = stages.map((stage) => `  ${stage}: [shared/${stage}/, ${service}/${stage}/]\n`);
  company.write(
    `${service}/holdfast.yaml`,
    `version: 2\ndefault: ${stages[0]}\nenvironments:\n${lines.join("")}`,
  );
  await admin(`holdfast access create user/${service}`);
  await admin(`holdfast access grant user/${service} read ${service}/prod/`);
  await admin(`holdfast access grant user/${service} read shared/prod/`);
  const create = async (kind: string) =>
    fields(await admin(`holdfast access ${kind} create user/${service} -o json 2>/dev/null`));
  const { Token = "" } = await create("token");
  const { AccessKeyId = "", SecretAccessKey = "" } = await create("key");
  credentials.set(service, {
    HOLDFAST_TOKEN: Token,
    AWS_REGION: us,
    AWS_ACCESS_KEY_ID: AccessKeyId,
    AWS_SECRET_ACCESS_KEY: SecretAccessKey,
  });
}

export async function openPreview(ci: Shell, number: number): Promise<void> {
  await ci(`cd shop; holdfast env create shop/previews/${number}/ --include dev`);
  await ci(`cd shop; holdfast set -e shop/previews/${number}/ HOST=pr-${number}.localhost`);
  await checkPreview(ci, number);
}

export async function checkPreview(ci: Shell, number: number): Promise<void> {
  await ci(
    `cd shop; holdfast run -e shop/previews/${number}/ --no-mask -- printenv URL LOG_LEVEL`,
    new RegExp(`^https://pr-${number}.localhost/\ndebug\n$`),
  );
}

/** Starts 50 instances of each service together, each with its own AWS SDK and connection. */
export async function restartFleet(company: Company): Promise<void> {
  const starts = services.flatMap((service) =>
    Array.from({ length: 50 }, async () => {
      const environment = { ...credentials.get(service), ...company.addressOf("public") };
      const sdk = sdkFor({ environment, ca: company.read("cas.pem") }, publicUrl);
      const { SecretString } = await sdk.call("GetSecretValue", { SecretId: `${service}/prod/` });
      sdk.destroy();
      assert.deepEqual(fields(SecretString), { ...production.shared, ...production[service] });
    }),
  );
  await Promise.all(starts);
}

/** By gRPC, the AWS SDK and `holdfast run`, with the credentials that the service got on 0.5.0. */
export async function checkService(
  company: Company,
  service: Service,
  region: Region,
): Promise<void> {
  const expected = { ...production.shared, ...production[service] };
  const environment = { ...credentials.get(service), ...company.addressOf(region) };
  async function variablesBy(read: (id: string) => Promise<unknown>): Promise<unknown> {
    if (defined.has(service)) return fields(await read(`${service}/prod/`));
    const entries = Object.keys(expected).map(
      async (name) =>
        [
          name,
          await read(`${name in production[service] ? service : "shared"}/prod/${name}`),
        ] as const,
    );
    return Object.fromEntries(await Promise.all(entries));
  }

  using client = new company.Client(optionsFromEnvironment(environment));
  const byGrpc = async (secretId: string) =>
    (await client.getSecretValue({ secretId })).secretString;
  let found: unknown;
  // Replication is asynchronous.
  await eventually(
    async () => isDeepStrictEqual((found = await variablesBy(byGrpc).catch(String)), expected),
    () => `${service} in ${region}: ${JSON.stringify({ found, expected })}`,
  );

  const sdk = sdkFor(
    { environment, ca: company.read("cas.pem") },
    environment.AWS_ENDPOINT_URL_SECRETS_MANAGER,
  );
  const bySdk = async (SecretId: string) =>
    (await sdk.call("GetSecretValue", { SecretId }))["SecretString"];
  assert.deepEqual(await variablesBy(bySdk), expected);
  sdk.destroy();

  const printed = await company.shell(
    service,
    environment,
  )(`cd ${service}; holdfast run -e prod --no-mask -- env`);
  const given = printed
    .trim()
    .split("\n")
    .filter(
      (line) => !/^(holdfast: Using|HOLDFAST_|AWS_|(HOME|PATH|PWD|OLDPWD|SHLVL|_)=)/.test(line),
    );
  assert.deepEqual(
    given.sort(),
    Object.entries(expected)
      .map((each) => each.join("="))
      .sort(),
  );
}
