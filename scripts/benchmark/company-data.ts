// A company: each application has dev, staging and a protected prod of 40 variables, which include
// one shared folder. Three groups have grants on it, and a service token has read its prod.
import { randomBytes } from "node:crypto";
import type { HoldfastClient } from "../../src/client/client.ts";
import {
  definitionName,
  definitionTag,
  definitionText,
} from "../../src/contract/environment-definition.ts";
import type { BenchRegion } from "./bench-region.ts";
import { addPerson } from "./team.ts";

const [variables, sharedVariables, readsPerApplication] = [40, 10, 20];
const environments = ["dev", "staging", "prod"];
/** What each of an application's groups may do, and below which part of its folder. */
const roles = [
  ["leads", "own", ""],
  ["developers", "write", "dev/"],
  ["support", "list", "prod/"],
] as const;

/** Returns the token of the first application's lead. Three people share two applications. */
export async function buildCompany(region: BenchRegion, applications: number): Promise<string> {
  using client = region.client();
  await client.changeSecrets({ changes: toCreate("shared/S", sharedVariables) });
  const tokens: string[] = [];
  for (let at = 0; at < applications * 1.5; at += 1) tokens.push(await addPerson(client, at));
  for (let at = 0; at < applications; at += 1) {
    await addApplication(client, `app-${at}`, (role) => Math.floor(at / 2) * 3 + role);
    const { token } = await client.createServiceToken({
      prefix: `app-${at}/prod/`,
      name: "deploy",
    });
    using program = region.client(token);
    const read = () => program.getSecretValue({ secretId: `app-${at}/prod/` });
    await Promise.all(Array.from({ length: readsPerApplication }, read));
  }
  await client.putGrant({ holder: "group/app-0-leads", level: "own", prefix: "shared/" });
  return tokens[0] ?? "";
}

async function addApplication(
  client: HoldfastClient,
  name: string,
  personFor: (role: number) => number,
): Promise<void> {
  for (const folder of environments.map((each) => `${name}/${each}/`)) {
    const definition = {
      name: definitionName(folder),
      action: "create",
      versions: [{ secretString: definitionText({ include: ["shared/"] }) }],
      tags: [{ key: definitionTag, value: "" }],
    };
    await client.changeSecrets({ changes: [...toCreate(`${folder}V`, variables), definition] });
    await client.putGrant({ holder: `readers/${folder}`, level: "read", prefix: "shared/" });
  }
  await client.setEnvironmentProtection({ name: `${name}/prod/`, isProtected: true });
  for (const [at, [role, level, part]] of roles.entries()) {
    const group = `group/${name}-${role}`;
    await client.createGroup({ group });
    await client.addToGroup({ group, principal: `user/person-${personFor(at)}` });
    await client.putGrant({ holder: group, level, prefix: `${name}/${part}` });
  }
}

function toCreate(prefix: string, count: number) {
  return Array.from({ length: count }, (_, at) => ({
    name: `${prefix}${at}`,
    action: "create",
    versions: [{ secretString: randomBytes(16).toString("hex") }],
  }));
}
