// What the fixture of 0.4.0 has beside its team: the state that feature level 15 added.
import assert from "node:assert/strict";
import { readdirSync } from "node:fs";
import { join } from "node:path";
import { requireProgram } from "../support/private-server.ts";
import { asJson } from "./observations.ts";
import { signIn, type Team } from "./team-contents.ts";

const leased = "leased/db";
const key = "alias/scheduled";

export function libfaketime(test = { skip: (): never => assert.fail("no libfaketime") }): string {
  const places = readdirSync("/usr/lib").map((folder) =>
    join("/usr/lib", folder, "faketime/libfaketimeMT.so.1"),
  );
  return requireProgram(test, { places, install: "apt-get install libfaketime" });
}

/** What a restore brings back too. */
export async function observeLevel15(team: Team): Promise<unknown> {
  using admin = team.clientOf(team.environment);
  const { people } = await admin.listPeople({});
  const { nextRotationDate, versions } =
    (await admin.describeKey({ keyId: key })).keyMetadata ?? {};
  const { settings, leases } = await admin.listLeases({ secretId: leased });
  const reads: Record<string, string[]> = {};
  for (const name of ["member", "lead"] as const) {
    using client = await signIn(team, name);
    const allowed: string[] = (reads[name] = []);
    for (const secretId of ["billing/api", "billing/cards/key", "billing/LOG_LEVEL"]) {
      const isAllowed = await client.getSecretValue({ secretId }).then(Boolean, () => false);
      if (isAllowed) allowed.push(secretId);
    }
  }
  return asJson({
    people: Object.fromEntries(
      people.map((person) => [
        person.subject ?? "",
        { ...person, lastSignInDate: undefined, grants: undefined },
      ]),
    ),
    key: { rotatesAt: nextRotationDate, versions },
    leases: { settings, leases },
    history: await admin.getSecretHistory({ secretId: "moved/key" }),
    reads,
  });
}

/** What the failover and the theft have left to do. */
export async function observeDisasters(team: Team): Promise<unknown> {
  using admin = team.clientOf(team.environment);
  const { findings } = await admin.checkHealth({});
  return asJson({
    followUps: findings.filter(({ check }) => check === "follow-ups").map(({ message }) => message),
    orphans: await admin.listOrphans({}),
    exposures: await admin.listExposures({}),
  });
}
