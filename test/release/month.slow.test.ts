// A month in the life of a team of 30, from release 0.5.0 through each later one to today's
// executable. Most faults lie where two features meet, so each chapter builds on all before it.
// After each, every service must get its variables and decrypt its file in every running region,
// the database login must work, and GitHub must have the shop's values.
import assert from "node:assert/strict";
import { describe } from "mocha";
import { HoldfastClient } from "../../src/client/client.ts";
import { GitHubStandIn } from "../features/syncs/stand-ins/github.ts";
import { serve } from "../features/syncs/stand-ins/stand-in.ts";
import { builtExecutable } from "../support/built-executable.ts";
import { TokenService } from "../support/github-runner.ts";
import { until } from "../support/waiting.ts";
import { eu, publicUrl, us } from "./company.ts";
import { login } from "./company-database.ts";
import {
  checkPreview,
  credentials,
  fields,
  openPreview,
  production,
  restartFleet,
  services,
} from "./company-services.ts";
import { describeBeginning, story } from "./month-beginning.ts";
import {
  ada,
  admin,
  chapter,
  checkProduction,
  company,
  dana,
  database,
  github,
  inUse,
  kept,
  lee,
  otto,
  pat,
  propose,
  setTheScene,
  signInAgain,
  sops,
  tokenFrom,
} from "./month-setting.ts";
import { releasedBuild } from "./released-build.ts";

/** A node calls a destination on its own machine only if the configuration lists it. */
const nearGitHub = { outbound: { syncHosts: ["127.0.0.1"] } };
const offboard = "holdfast access offboard company:person/pat@example.com";

describe("a month in a team's life", function () {
  this.bail(true);
  setTheScene();
  describeBeginning();

  chapter("they upgrade both regions to 0.9.0", async () => {
    company.install(await releasedBuild("0.9.0"));
    for (const region of [us, eu]) company.configure(region, nearGitHub);
    await company.upgrade(us);
    await checkProduction();
    await admin("holdfast access provider put github --for-owners", /eu-west-1/, 1);
    await company.upgrade(eu);
    await until("the primary region knows of the standby's upgrade", () =>
      admin("holdfast access provider put github --for-owners").then(Boolean, () => false),
    );
  });

  chapter("they upgrade to the executable, and install it from the server", async () => {
    company.install({ cli: (await builtExecutable()).file, HoldfastClient });
    await company.upgrade(us);
    await checkProduction();
    await company.upgrade(eu);

    const options = `--ca-file cas.pem --prefix '${company.pathOf("tools")}'`;
    await dana(`curl -fsSL --cacert cas.pem ${publicUrl}/install.sh | sh -s -- ${options}`);
    company.command = company.pathOf("tools/bin/holdfast");
    await dana("holdfast whoami", /developers/);
  });

  chapter("a job releases the shop without a stored secret", async () => {
    const tokens = kept(await TokenService.start(github));
    tokens.claims = { sub: "repo:acme@12/shop@34:ref:refs/heads/main" };
    const variables = { GITHUB_ACTIONS: "true", ...tokens.variables };
    const job = company.shell("job", { ...company.addressOf("public"), ...variables });

    const rejection = await job("holdfast run -e shop/prod/ -- true", /subject/, 1);
    await lee(/holdfast token create [^"]*/.exec(rejection)?.[0] ?? assert.fail(rejection));
    inUse.releaseJob = variables;
    await job("holdfast run -e billing/prod/ -- true", /billing\/prod\//, 1);
  });

  chapter("Lee syncs the shop to GitHub", async () => {
    // A secret that appears within seconds of a failover might be the former writer's, and stops
    // the sync. So the foreign one is a day old.
    let agoMs = 86_400_000;
    const standIn = new GitHubStandIn(() => Date.now() - agoMs);
    const { url, ca } = kept(await serve(standIn));
    standIn.edit("NPM_TOKEN", "foreign");
    agoMs = 0;
    company.write("github.pem", ca);
    company.write("github-token.txt", standIn.credential);
    const create = `holdfast sync create actions -e shop/prod/ --to ${standIn.destination} --url ${url} --credential-file github-token.txt --yes`;

    await lee(create, /sync allow/, 1);
    await admin(`holdfast sync allow github:acme --url ${url} --trust github.pem`);
    await dana(create, /own/, 1);
    await lee(create, /DATABASE_URL/);
    inUse.copies = standIn;
  });

  chapter("Pat mistypes a shared value, and Lee finds and undoes that", async () => {
    const right = production.shared["SENTRY_KEY"];
    await pat("holdfast set -e shared/prod/ SENTRY_KEY=sentry-mistyped --yes");
    production.shared["SENTRY_KEY"] = "sentry-mistyped";
    await checkProduction();

    const history = await lee("cd shop; holdfast history -e prod --since 1h");
    const [, change] =
      /^(\S+) .*pat@.*SENTRY_KEY changed in shared\/prod\//m.exec(history) ?? assert.fail(history);
    await lee(`cd shop; holdfast undo ${change} -e prod --yes`, /-e shared\/prod\//, 1);
    await lee(`holdfast undo ${change} -e shared/prod/ --yes`);
    Object.assign(production.shared, { SENTRY_KEY: right });
  });

  chapter("the primary region dies in the middle of a rotation, and Otto fails over", async () => {
    const lock = await database.sql("BEGIN; LOCK pg_authid IN SHARE MODE");
    await pat(`holdfast secret rotate ${login}`);
    await until(
      "the rotation waits for the database",
      async () => (await lock.query("SELECT FROM pg_locks WHERE NOT granted")).rows.length > 0,
    );
    await company.stop(us, "SIGKILL");
    await lock.end();
    await dana("cd shop; holdfast run --no-mask -- printenv URL", /copy[^]*localhost/);
    await checkProduction();

    company.pointNameAt(eu);
    await otto("holdfast region failover --dry-run", /holdfast login/, 1);
    await signInAgain("otto");
    await otto("holdfast region failover --dry-run");
    await otto("holdfast region failover --yes");
    await database.untilRotated(admin);
    await otto("holdfast doctor", /us-east-1 is unreachable/, 1);
  });

  chapter("work goes on in the standby", async () => {
    await signInAgain("dana", "lee", "pat", "ada");
    await lee(`holdfast proposal approve ${story.pendingProposal}`, /failover/, 1);
    await lee(`holdfast proposal approve ${await propose("set -e prod PORT=3002 BANNER=on")}`);
    Object.assign(production.shop, { PORT: "3002", BANNER: "on" });

    await checkPreview(story.ci, 2);
    await story.ci("cd shop; holdfast env delete shop/previews/2/ --yes");
    await openPreview(story.ci, 3);

    inUse.deployToken = await tokenFrom(lee, "token renew deploy -e shop/prod/ --overlap 0s");
    await admin("holdfast key rotate alias/sops --force");
    const ARN = await admin(
      "holdfast key show alias/sops -o json 2>/dev/null | jq -j .Applications.ARN",
    );
    company.write("billing/settings.yaml", "bank: second-account\n");
    await dana(sops(`encrypt --kms ${ARN} billing/settings.yaml > billing/settings.enc.yaml`));
    inUse.settings = "bank: second-account\n";

    await pat(`holdfast secret rotate ${login}`);
    await database.untilRotated(admin);
  });

  chapter("Pat leaves", async () => {
    const known = await pat("cd shop; holdfast get DATABASE_URL -e prod");
    const proposal = await propose("set -e prod PORT=9999", pat);
    const preview = await admin(`${offboard} --dry-run`, /us-east-1 is unreachable/, 1);
    await admin("holdfast access grant company:person/lee@example.com read admin/");
    const advice =
      /run with your(?:s| permissions): (.*)/.exec(preview)?.[1] ?? assert.fail(preview);
    for (const command of advice.split(" && ")) await lee(command);
    await database.untilRotated(admin);
    await admin(`${offboard} --rotate`, /Offboard them again when it is back/, 1);
    await database.untilRotated(admin);

    await pat("cd shop; holdfast run -- true", /token .* is invalid/, 1);
    await lee(`holdfast proposal approve ${proposal}`, /cancelled/, 1);
    await lee("cd shop; holdfast set -e prod MAPS_KEY=maps-b6a1f48d03");
    production.shop["MAPS_KEY"] = "maps-b6a1f48d03";
    await lee("holdfast set -e shared/prod/ SENTRY_KEY=sentry-20e8b5d6c3");
    production.shared["SENTRY_KEY"] = "sentry-20e8b5d6c3";
    await assert.rejects(database.logIn(known), /password authentication failed/);
  });

  chapter("Lee imports the wrong file, and undoes that after the next rotation", async () => {
    const restore = `holdfast restore --prefix shop/prod/ --at ${new Date().toISOString()} --delete-new`;
    company.write("shop/.env", "PORT=8080\nDEBUG=true\nDATABASE_URL=postgres://localhost/dev\n");
    await lee(
      "cd shop; holdfast import .env -e prod --existing overwrite --yes --override-protection",
    );
    const removal = "cd shop; holdfast env update prod --remove-include shared/prod/ --yes";
    await lee(removal, /is protected/, 1);
    await lee(`${removal} --override-protection`);
    await admin(`holdfast secret rotate ${login}`);
    await database.untilRotated(admin);

    await lee(`${restore} --dry-run --override-protection`, /DATABASE_LOGIN[^]*rotat/);
    await lee(`${restore} --yes`, /DEBUG/, 1);
    await lee(`${restore} --yes --override-protection`);
  });

  chapter("the primary region returns, and Otto fails back", async () => {
    const late = await propose("set -e prod BANNER=off");
    await company.start(us);
    await checkProduction();
    await otto("holdfast region failback --yes", new RegExp(late));
    company.pointNameAt(us);
    await signInAgain("otto", "dana", "lee", "ada");

    await lee(`holdfast proposal approve ${story.pendingProposal}`, /cancelled/, 1);
    await lee(`holdfast proposal approve ${await propose("set -e prod BANNER=off")}`);
    production.shop["BANNER"] = "off";
    await assert.rejects(signInAgain("pat"), /not a code/);
    await checkPreview(story.ci, 3);
    await story.ci("cd shop; holdfast run -e shop/previews/2/ -- true", /no variable/, 1);
    await story.ci("cd shop; holdfast env delete shop/previews/3/ --yes");
    await admin(`holdfast secret rotate ${login}`);
    await database.untilRotated(admin);
    const left = await admin(
      `${offboard} --dry-run -o text`,
      /revoked: none[^]*admin\/postgres#password/,
      4,
    );
    assert.doesNotMatch(left, /rotation cancel/);
  });

  chapter("they spread the primary region over three sites, and lose the leader's", async () => {
    company.configure(us, { site: "virginia" });
    await company.upgrade(us);
    for (const site of ["ohio", "oregon"] as const) {
      const { Token = "" } = fields(await admin("holdfast cluster add -o json 2>/dev/null"));
      await company.addSite(site, Token, nearGitHub);
      await admin("holdfast cluster wait");
    }
    await until("each site has a voter", async () =>
      /voter.*virginia[^]*voter.*ohio[^]*voter.*oregon/.test(
        await otto("holdfast cluster members"),
      ),
    );

    await company.stop(us, "SIGKILL");
    await signInAgain("dana");
    await lee(`holdfast proposal approve ${await propose("set -e prod PORT=3003")}`);
    production.shop["PORT"] = "3003";
    await admin(`holdfast secret rotate ${login}`);
    await database.untilRotated(admin);
  });

  chapter("the whole fleet restarts, and the lost site returns", async () => {
    await restartFleet(company);
    await admin(`${offboard} --dry-run`, /The list is incomplete/, 1);

    await company.start(us);
    await admin("holdfast cluster wait");
    await ada("holdfast secret readers shared/prod/SENTRY_KEY", /user\/billing/);
  });

  chapter("an administrator works through Pat's checklist", async () => {
    const checklist = `${offboard} --dry-run`;
    const report = await admin(checklist, /has ended in[^]*^admin\/postgres@/m, 4);
    assert.match(
      report,
      /Replaced here.*shop\/prod\/ \(protected\)\n(?:.+\n)*shop\/prod\/MAPS_KEY@/,
    );
    assert.match(report, /Retired by Holdfast.*\n(?:.+\n)*# shop\/prod\/DATABASE_LOGIN/);

    await admin(`${checklist} --accept shop/prod/ --accept shared/prod/`, /Still in use: admin/, 4);
    const password = "second-4c7e19ab";
    await (
      await database.sql(`ALTER ROLE ${database.server.superuser.username} PASSWORD '${password}'`)
    ).end();
    company.write(
      "root.json",
      JSON.stringify({ ...database.server.place, ...database.server.superuser, password }),
    );
    await admin("holdfast secret put admin/postgres --value-stdin < root.json");
    await admin(checklist, /Replaced here.*admin\//, 4);

    company.write("accepted.txt", report.match(/^[\w/]+@.*\n/gm)?.join("") ?? "");
    await admin(`${checklist} --accept-file accepted.txt`, /^0 open, .* accepted by /m);
    await admin(`holdfast secret rotate ${login}`);
    await database.untilRotated(admin);
  });

  chapter("Lee retires the mail service, and another team takes its name", async () => {
    const mail = company.shell("mail", {
      ...credentials.get("mail"),
      ...company.addressOf("public"),
    });
    await lee("holdfast retire mail --yes", /own/, 1);
    await admin("holdfast access grant company:group/leads own mail/");
    await signInAgain("lee");
    await lee(
      "holdfast retire mail --dry-run --override-protection",
      /mail\/prod\/ \(last read[^]*user\/mail/,
    );
    await lee("holdfast retire mail --yes --override-protection", /Retired mail\//);
    services.splice(services.indexOf("mail"), 1);

    await admin("holdfast retire mail --purge --yes");
    await admin("holdfast env create mail/prod/ --yes");
    await admin("holdfast set -e mail/prod/ SMTP_PASSWORD=of-another-team");
    await mail("holdfast secret get mail/prod/SMTP_PASSWORD", /Access denied/, 1);
    await lee("holdfast secret get mail/prod/SMTP_PASSWORD", /Access denied/, 1);
  });

  chapter("at the end of the month, the reports tell what happened", async () => {
    await otto("holdfast region readiness");
    // Both regions still run with the command lines that an earlier release has given them.
    for (const operator of [otto, company.adminIn(eu)]) {
      const report = await operator("holdfast doctor", /^ok +orphans/m, 1);
      assert.deepEqual(report.match(/(?<=^error +)\S+/gm), ["backups", "key-storage"]);
    }
    assert.doesNotMatch(
      await ada("holdfast access who-can shop/prod/MAPS_KEY", /lee@/),
      /pat@|dana@/,
    );
    await ada("holdfast secret readers shop/prod/MAPS_KEY", /pat@/);
    await lee("holdfast sync run actions -e shop/prod/", /current/);
    await ada("holdfast env list", /shop\/previews\/1\//);
    await ada("cd shop; holdfast history PORT -e prod", /lee@example.com.*proposed by dana@/);
  });
});
