// After the runbook for a leaver has been followed and the checklist is clear, nothing that the
// leaver set up holds or can fetch a current value that the checklist replaced. A person may take
// the runbook's steps in any order, and the leaver's thing fetches what it can after each.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, describe, it } from "mocha";
import { packageFolder } from "../../../src/base/package-folder.ts";
import { until } from "../../support/waiting.ts";
import { postgres } from "../leases/databases/servers.ts";
import { Leaver, startRegion, type Region } from "./leaver-world.ts";

const manual = readFileSync(join(packageFolder(), "docs/operate/incidents.md"), "utf8");
const [, runbook = ""] = manual.split(/^## /m);
const reports = [...runbook.matchAll(/holdfast (access offboard [^#\n]*\S) *(?:#|$)/gm)].map(
  ([, line = ""]) => line.replace(/ +#.*/, ""),
);

function adapt(line: string | undefined, { who, prefix }: Leaver): string {
  assert.ok(line);
  return line.replace("user/alice", who).replace("prod/", prefix);
}

interface Case {
  readonly create: "createToken" | "createTrust" | "createSync" | "createWebhook";
  readonly settle: (leaver: Leaver) => Promise<unknown>;
  /** From this moment, an owner answers for what the thing reads. */
  readonly takesOver?: "always" | "after the offboarding";
}

const command = (line: string) => (leaver: Leaver) =>
  leaver.type(line.replace("ENV", leaver.prefix).replace("APP", leaver.app));

const cases: Readonly<Record<string, Case>> = {
  "a token that is renewed": {
    create: "createToken",
    settle: command("token renew left -e ENV --overlap 0s"),
  },
  "a token that is revoked": {
    create: "createToken",
    settle: command("token revoke left -e ENV --yes"),
  },
  "a trust that is revoked": {
    create: "createTrust",
    settle: command("token revoke left -e ENV --yes"),
  },
  "a trust that is accepted": {
    create: "createTrust",
    settle: (leaver) => leaver.acceptTrust(),
    takesOver: "always",
  },
  "a sync that is deleted": {
    create: "createSync",
    settle: command("sync delete left -e ENV --yes"),
  },
  "a sync that is resumed": {
    create: "createSync",
    settle: command("sync resume left -e ENV --yes"),
    takesOver: "after the offboarding",
  },
  "a webhook that is deleted": {
    create: "createWebhook",
    settle: command("webhook delete APP/left"),
  },
};

const orders = [
  ["offboard", "settle", "replace"],
  ["offboard", "replace", "settle"],
  ["settle", "offboard", "replace"],
  ["settle", "replace", "offboard"],
  ["replace", "offboard", "settle"],
  ["replace", "settle", "offboard"],
] as const;

type Step = (typeof orders)[number][number];

async function play(region: Region, { create, settle, takesOver }: Case, order: readonly Step[]) {
  await using leaver = new Leaver(region);
  const fetch = await leaver[create](await leaver.join());
  let known = await fetch();
  let current = "";
  let isOffboarded = false;
  let isTheirs = true;
  const steps = {
    async offboard() {
      await leaver.type(
        adapt(
          reports.find((each) => !each.includes("--dry-run")),
          leaver,
        ),
      );
      isOffboarded = true;
    },
    async settle() {
      await settle(leaver);
      if (takesOver === "always" || (takesOver !== undefined && isOffboarded)) isTheirs = false;
    },
    async replace() {
      current = await leaver.replace();
    },
  };
  const isClearAfter = async (taken: readonly Step[]): Promise<boolean> => {
    for (const step of taken) {
      await steps[step]();
      const fetched = await fetch();
      if (isTheirs) known += fetched;
    }
    const { exitCode, output } = await leaver.type(adapt(reports.at(-1), leaver));
    if (exitCode !== 0) return false;
    if (isTheirs) known += await fetch();
    assert.ok(!known.includes(current), `The leaver has the new value.\n${output}`);
    return true;
  };
  if (await isClearAfter(order)) return;
  assert.notEqual(order, orders[0], "The runbook's own order leaves work to do.");
  assert.ok(await isClearAfter(orders[0]), "Repeating the runbook does not clear the checklist.");
}

describe("the runbook for a leaver", () => {
  let region: Region;

  before(async () => {
    region = await startRegion();
  });
  after(() => region.node[Symbol.asyncDispose]());

  it("rotates a login although the offboarding has paused a sync of it", async function () {
    await using server = await postgres(this, "Debian's");
    await using leaver = new Leaver(region);
    const { admin, prefix, who } = leaver;
    const secretId = `${prefix}LOGIN`;
    const login = { username: "shop", password: "shop-4711-first", dbname: "postgres" };
    await server.admin(`CREATE USER shop PASSWORD '${login.password}'`);
    const lead = await leaver.join();
    const secretString = JSON.stringify({ ...server.place, ...login });
    await admin.createSecret({ name: secretId, secretString });
    await leaver.typed(`secret rotate ${secretId} --function postgres-single-user --every 30`);
    await until("the first rotation ends", async () => {
      return (await admin.describeRotation({ secretId })).rotation?.state === "succeeded";
    });
    const fetch = await leaver.createSync(lead);
    const copied = await fetch();

    const { exitCode, output } = await leaver.type(`access offboard ${who} --rotate`);

    assert.match(output, /LOGIN is rotated despite an objection.*paused/);
    assert.equal(exitCode, 4, output);
    await until("its row is retired", async () => {
      const report = await leaver.type(`access offboard ${who}`);
      return /# Retired by Holdfast.*\n# \S+LOGIN /.test(report.output);
    });
    assert.equal(await fetch(), copied);
  });

  for (const [title, each] of Object.entries(cases)) {
    for (const order of orders) {
      it(`keeps the new value from ${title}: ${order.join(", ")}`, () => play(region, each, order));
    }
  }
});
