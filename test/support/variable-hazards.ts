// One application, and a change for each hazard of its variables. The tests of the command line and
// of the console make the same changes, and expect the same words.
import type { HoldfastClient } from "../../src/client/client.ts";
import type { HazardCode } from "../../src/contract/hazards.ts";
import { storeAll } from "./defined-environment.ts";

const login = {
  engine: "postgres",
  host: "127.0.0.1",
  port: 5432,
  username: "app",
  password: "pw",
};
const urlAt = (port: number) => `postgres://app:{{holdfast:./db#password}}@127.0.0.1:${port}/app`;

export async function createApplication(client: HoldfastClient, app: string): Promise<void> {
  await storeAll(client, {
    [`${app}/dev/API_KEY`]: "key-of-dev",
    [`${app}/dev/PORT`]: "3000",
    [`${app}/dev/OPEN`]: "former",
    [`${app}/dev/db`]: JSON.stringify(login),
    [`${app}/dev/URL`]: urlAt(5432),
    [`${app}/dev/.environment`]: {},
    [`${app}/dev/worker/QUEUE`]: "jobs",
    [`${app}/prod/PORT`]: "80",
    [`${app}/prod/.environment`]: {},
    [`${app}/previews/1/API_KEY`]: "key-of-preview",
    [`${app}/previews/1/.environment`]: { include: [`${app}/dev/`] },
    [`${app}-keys/MAIL`]: "mail-key",
    [`${app}-base/HOST`]: "localhost",
    [`${app}-base/prod/KEY`]: "key-of-prod",
  });
  const tags = [{ key: "holdfast:plain", value: "auto" }];
  await client.tagResource({ secretId: `${app}/dev/PORT`, tags });
  await client.setEnvironmentProtection({ name: `${app}/prod/`, isProtected: true });
  await client.rotateSecret({
    secretId: `${app}/dev/db`,
    rotationLambdaArn: "postgres-single-user",
    rotateImmediately: false,
    rotationRules: { automaticallyAfterDays: 30 },
  });
  await client.createPrincipal({ principal: `user/ann-${app}` });
  await client.putGrant({ holder: `user/ann-${app}`, level: "read", prefix: `${app}/dev/` });
  await client.putGrant({ holder: `user/ann-${app}`, level: "read", prefix: `${app}/dev/OPEN` });
  await client.deleteSecret({ secretId: `${app}/dev/OPEN` });
}

/** APP stands for the application. A value is written by `set`, and typed into the grid. */
export const harmfulValues: readonly (readonly [HazardCode, string, string, RegExp])[] = [
  ["environments_broken", "dev/API_KEY", "{{holdfast:./NONE}}", /dev\/ would no longer resolve/],
  ["environment_protected", "prod/PORT", "{{holdfast:./NONE}}", /prod\/ is protected, and would/],
  ["reader_locked_out", "dev/API_KEY", "{{holdfast:APP-keys/MAIL}}", /ann-\S+ will be locked out/],
  ["value_emptied", "dev/API_KEY", "", /API_KEY would become empty/],
  ["setting_mistyped", "dev/PORT", "eighty", /PORT would no longer be a number/],
  ["login_link_cut", "dev/URL", "postgres://app:pw@127.0.0.1/app", /no longer follow the rotated/],
  ["login_sent_elsewhere", "dev/URL", urlAt(6000), /connects to another address/],
];
