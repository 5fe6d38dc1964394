// The console as users with few permissions see it.
import assert from "node:assert/strict";
import { before, it } from "mocha";
import type { Page } from "playwright-core";
import { button, link } from "./actions.ts";
import { describeConsole, screenshot } from "./browser.ts";
import { dialogOf, shown, watchCalls } from "./steps.ts";

function allow(actions: string, prefix?: string): object {
  const Action = actions
    .split(" ")
    .map((each) => (each.includes(":") ? each : `secretsmanager:${each}`));
  const Resource = prefix === undefined ? "*" : `arn:aws:secretsmanager:*:*:secret:${prefix}*`;
  return { Effect: "Allow", Action, Resource };
}

const noForcedDeletion = {
  ...allow("DeleteSecret"),
  Effect: "Deny",
  Condition: { Bool: { "secretsmanager:ForceDeleteWithoutRecovery": "true" } },
};

describeConsole("the console of a limited user", (harness) => {
  let developer: string;
  const open = (path: string): Promise<Page> => harness.open(path, { token: developer });
  const denialsOf = async (principal: string): Promise<unknown[]> => {
    const { records } = await harness.client.searchAudit({ principal, outcome: "denied" });
    return records.map(({ eventName, secret }) => [eventName, secret]);
  };

  before(async () => {
    for (const name of ["dev/a", "staging/a", "staging/b", "prod/a"]) {
      await harness.client.createSecret({ name: `team/${name}`, secretString: name });
    }
    developer = await harness.createUser("team-developer", [
      allow("*", "team/dev/"),
      allow("DescribeSecret GetSecretValue ListSecretVersionIds", "team/staging/"),
      allow("ListSecrets"),
      noForcedDeletion,
    ]);
  });

  it("describes a denial in grants", async () => {
    const token = await harness.createUser("demoted", [allow("ListSecrets")]);
    const grant = { holder: "user/demoted", prefix: "team/prod/" };
    await harness.client.putGrant({ ...grant, level: "read" });
    const page = await harness.open("/secret/team/prod/a", { token });
    await page.route("**/call/GetSecretValue", async (route) => {
      await harness.client.putGrant({ ...grant, level: "list" });
      await route.continue();
    });

    await page.getByRole("button", { name: /^Reveal/ }).click();

    await shown(page, "You have list on team/prod/, and this needs read.");
  });

  it("starts with the secrets, and makes no denied call on any screen", async () => {
    const page = await open("/");
    await link(page, "team/").waitFor();
    assert.equal(await link(page, "Overview").count(), 0);

    const screens = [
      ["/secrets?folder=team/&tab=activity", "You may not see the history of 1 secret."],
      ["/secret/team/staging/a?tab=policy", "Each read is audited."],
      ["/secret/team/prod/a", "You may not see this secret"],
      ["/compare?by=regions&prefix=team/", "Primary"],
      ["/rotation/secret/team/dev/a", "You may not see this rotation"],
      ["/rotation/configure/team/dev/a", "You may not configure this rotation"],
      ["/keys", "You may not list keys"],
      ["/audit", "You may not search the audit log"],
      ["/usage", "You may not see usage"],
    ] as const;
    for (const [path, text] of screens) {
      await page.goto(await harness.url(path));
      await shown(page, text);
    }
    assert.deepEqual(await denialsOf("user/team-developer"), []);
  });

  it("offers changes only where they are allowed", async () => {
    const page = await open("/secrets?folder=team/staging/&tab=secrets");
    await page.getByRole("checkbox", { name: "Select all secrets" }).check();
    await shown(page, "You may not tag or delete this selection.");
    assert.equal(await page.getByRole("link", { name: "Create secret" }).count(), 0);
    assert.equal(await page.getByRole("tab", { name: "Access" }).count(), 0);

    await page.goto(await harness.url("/secrets?folder=team/dev/&tab=secrets"));
    await link(page, "a").waitFor();
    await page.getByRole("checkbox", { name: "Select all secrets" }).check();
    await button(page, "Delete").click();
    await page.getByLabel("Recovery window").waitFor();
    assert.equal(await page.getByLabel("Delete permanently now").count(), 0);
    await button(dialogOf(page), "Cancel").click();
    await link(page, "Create secret").click();
    await page.getByLabel("Name", { exact: true }).fill("team/prod/b");
    await shown(page, "You may not create a secret with this name");

    await page.goto(
      await harness.url("/compare?prefix=team/dev&prefix=team/staging&prefix=team/prod"),
    );
    await button(page, "Read and compare values").click();
    await button(page, "Read team/staging/B").click();
    await button(page, "Edit team/dev/B").waitFor();
    assert.equal(await page.getByRole("button", { name: /^Edit team\/prod/ }).count(), 0);

    await page.goto(await harness.url("/secrets/import?folder=team/staging/"));
    await shown(page, "Changes need approval");
    await button(page, "Propose changes").waitFor();
    assert.deepEqual(await denialsOf("user/team-developer"), []);
  });

  it("keeps a column read-only for a user who is denied proposals", async () => {
    const token = await harness.createUser("team-no-proposals", [
      allow("DescribeSecret GetSecretValue ListSecrets"),
      { ...allow("holdfast:*Proposal*"), Effect: "Deny" },
    ]);
    const page = await harness.open("/secrets?folder=team/staging/", { token });
    await shown(page, "Read only");
    assert.equal(await page.getByLabel("New variable").count(), 0);
    assert.equal(await link(page, "Proposals").count(), 0);
    assert.deepEqual(await denialsOf("user/team-no-proposals"), []);
  });

  it("offers to configure rotation only with a function that the user may invoke", async () => {
    const rotating = [
      allow("* holdfast:DescribeRotation", "team/dev/"),
      allow("holdfast:ListRotationFunctions"),
    ];
    const invoke = {
      ...allow("lambda:InvokeFunction"),
      Resource: "arn:aws:lambda:*:*:function:random-value",
    };
    const path = "/rotation/configure/team/dev/a";
    const without = await harness.open(path, {
      token: await harness.createUser("team-no-function", rotating),
    });
    await shown(without, "You may not configure this rotation");

    const unlisted = [allow("* holdfast:DescribeRotation", "team/dev/"), invoke];
    const typing = await harness.open(path, {
      token: await harness.createUser("team-typist", unlisted),
    });
    await typing.getByRole("textbox", { name: "Function" }).waitFor();

    const token = await harness.createUser("team-rotator", [...rotating, invoke]);
    const page = await harness.open("/secret/team/dev/a?tab=rotation", { token });
    await link(page, "Configure rotation").click();
    await page.getByRole("button", { name: /^Function/ }).click();
    await page.getByRole("option", { name: /^random-value/ }).waitFor();
    assert.equal(await page.getByRole("option").count(), 1);
  });

  it("tells a user without any permission what to do", async () => {
    const page = await harness.open("/", { token: await harness.createUser("team-newcomer") });
    await shown(page, "Ask an administrator for access to a folder.");
    await screenshot(page, "newcomer");
    assert.deepEqual(await denialsOf("user/team-newcomer"), []);
  });

  it("offers a screen only once there is something to see or do in it", async () => {
    const token = await harness.createUser("team-idle");
    const page = await harness.open("/secrets", { token });
    const settle = watchCalls(page);
    const entries = async (last: string): Promise<string[]> => {
      await page.reload();
      const links = page.getByRole("navigation", { name: "Screens" }).getByRole("link");
      await links.filter({ hasText: last }).waitFor();
      await settle();
      return links.allTextContents();
    };
    assert.deepEqual(await entries("Secrets"), ["Secrets"]);

    const terms = { prefix: "idle/", level: "list" };
    await harness.client.createSecret({ name: "idle/KEY", secretString: "x" });
    await harness.client.putGrant({ ...terms, holder: "user/team-idle" });
    const requester = harness.clientFor({ token: await harness.createUser("team-asking") });
    await harness.client.putApprovalRule({
      ...terms,
      approvers: ["user/team-idle"],
      requesters: ["user/team-asking"],
    });
    assert.deepEqual(await entries("Proposals"), ["Secrets", "Proposals"]);

    await requester.requestAccess({ ...terms, reason: "Curious", durationSeconds: 900 });
    await harness.client.rotateSecret({ secretId: "idle/KEY", rotationLambdaArn: "random-value" });
    assert.deepEqual(await entries("Rotation"), [
      "Secrets",
      "Proposals",
      "People and access",
      "Rotation",
    ]);
  });

  it("links a denial to its explanation only for those who may read it", async () => {
    await assert.rejects(
      harness.clientFor({ token: await harness.createUser("team-denied") }).listSecrets({}),
    );
    const token = await harness.createUser("team-auditor", [allow("holdfast:SearchAudit")]);
    const page = await harness.open("/audit?principal=team-denied", { token });
    await page.getByRole("row", { name: /ListSecrets.*Denied/ }).waitFor();
    await page.getByLabel("Since").pressSequentially("7d");
    await page.waitForURL(/since=7d/);
    assert.equal(await link(page, "Why was this denied?").count(), 0);

    await page.getByLabel("By whom").fill("team-auditor");
    await shown(page, /\([1-9]\d* hidden\)/);
    assert.equal(await button(page, "SearchAudit").count(), 0);
    await page.getByLabel("Show every record").check();
    await button(page, "SearchAudit").first().waitFor();
    await page.getByLabel("Until").pressSequentially("2020-02-30");
    await shown(page, "Enter 15m, 2h or 7d");
    await screenshot(page, "audit-own-calls");
    await page.getByLabel("Until").fill("1d");
    await shown(page, "No records match");
  });
});
