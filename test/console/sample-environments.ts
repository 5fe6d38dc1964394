// Two applications whose environments inherit, for the screenshots. cafe/ fits on one screen.
// market/ has 60 variables, of which 20 are inherited, and 15 previews.
import { storeAll } from "../support/defined-environment.ts";
import type { Harness } from "./browser.ts";

type Variables = Readonly<Record<string, string>>;

interface Application {
  readonly folder: string;
  /** The folder that every environment includes. */
  readonly shared: string;
  readonly inherited: Variables;
  readonly own: (stage: string) => Variables;
  readonly previews: number;
}

const cafe: Application = {
  folder: "cafe/",
  shared: "shared/",
  inherited: { LOG_LEVEL: "info", MAIL_HOST: "eu.mail.example.com", MAIL_KEY: "example-Zr41" },
  own: (stage) => ({
    DB_HOST: `db.${stage}.internal`,
    DB_PASSWORD: `example-${stage}-kT9v`,
    DB_URL: "postgres://cafe:{{holdfast:./DB_PASSWORD}}@{{holdfast:./DB_HOST}}/orders",
    PORT: "3000",
    ...(stage === "dev" && { LOG_LEVEL: "debug" }),
    ...(stage !== "staging" && { MAPS_KEY: `example-${stage}-7Hq2` }),
  }),
  previews: 2,
};

/** Four variables for each service. */
function variablesFor(services: string, stage: string): Variables {
  return Object.fromEntries(
    services.split(" ").flatMap((service) => [
      [`${service}_API_KEY`, `example-${stage}-${service}`],
      [`${service}_CONNECT_TIMEOUT_MS`, "2500"],
      [`${service}_HOST`, `${service.toLowerCase()}.${stage}.internal`],
      [`${service}_PORT`, "8443"],
    ]),
  );
}

const market: Application = {
  folder: "market/",
  shared: "market/shared/",
  inherited: variablesFor("AUTH FLAGS MAIL METRICS TRACING", "shared"),
  own: (stage) =>
    variablesFor("ANALYTICS BILLING CACHE DB MAPS QUEUE RECOMMENDATIONS SEARCH STORAGE TAX", stage),
  previews: 15,
};

export async function seedEnvironments({ client }: Harness): Promise<void> {
  const store = (prefix: string, variables: Variables) =>
    client.changeSecrets({
      changes: Object.entries(variables).map(([name, secretString]) => ({
        name: prefix + name,
        action: "put",
        versions: [{ secretString }],
        tags: /KEY|PASSWORD|URL/.test(name) ? [] : [{ key: "holdfast:plain", value: "true" }],
      })),
    });
  const define = async (prefix: string, include: string[], variables: Variables) => {
    await store(prefix, variables);
    await storeAll(client, { [`${prefix}.environment`]: { include } });
  };
  for (const { folder, shared, inherited, own, previews } of [cafe, market]) {
    await store(shared, inherited);
    for (const stage of ["dev", "staging", "prod"]) {
      await define(`${folder}${stage}/`, [shared], own(stage));
    }
    for (let number = 101; number <= 100 + previews; number += 1) {
      const DB_HOST = `db.pr-${number}.internal`;
      await define(`${folder}previews/${number}/`, [shared, `${folder}staging/`], { DB_HOST });
    }
  }
}
