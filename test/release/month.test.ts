// A month in the life of a team of 30, from release 0.5.0 through each later one to the installed
// package. Most faults lie where two features meet, so each chapter builds on all before it. After
// each, every service must get its variables and decrypt its file in every running region, and the
// database login must work.
import assert from "node:assert/strict";
import { describe } from "mocha";
import { installedFromTarball } from "../support/installed-package.ts";
import { audience } from "../support/scripted-provider.ts";
import { until } from "../support/waiting.ts";
import { eu, us, type Shell } from "./company.ts";
import { login } from "./company-database.ts";
import {
  addService,
  checkPreview,
  credentials,
  defined,
  fields,
  importProduction,
  openPreview,
  production,
  restartFleet,
  services,
} from "./company-services.ts";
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
  signInEveryone,
  sops,
  sso,
  tokenFrom,
} from "./month-setting.ts";
import { releasedBuild } from "./released-build.ts";

const offboard = "holdfast access offboard company:person/pat@example.com";
let ci: Shell;
let pendingProposal: string;

describe("a month in a team's life", function () {
  this.bail(true);
  setTheScene();

  chapter("the team runs three services on 0.5.0, with single sign-on and a standby", async () => {
    await (await database.sql("CREATE ROLE shop LOGIN PASSWORD 'first-8d1e5b72'")).end();
    production.shop["DATABASE_URL"] = database.url("shop", "first-8d1e5b72");
    await importProduction(company, admin);
    await admin("holdfast set -e shared/dev/ LOG_LEVEL=debug");
    await admin("holdfast set -e shop/dev/ HOST=localhost 'URL=https://{{holdfast:./HOST}}/'");
    await admin(
      `holdfast access provider put company --issuer ${sso.issuer} --audience ${audience} --sso`,
    );
    const grants = [
      "developers read shared/dev/",
      "developers write shop/dev/",
      "developers list shop/prod/",
      "leads write shop/prod/",
      "leads write shared/prod/",
      "database manage shop/prod/",
      "database write admin/",
    ];
    await Promise.all(grants.map((grant) => admin(`holdfast access grant company:group/${grant}`)));
    for (const [role, group] of Object.entries({ operator: "on-call", auditor: "auditors" })) {
      await admin(`holdfast access create role/${role} --policy ${role}`);
      await admin(`holdfast access provider bind company role/${role} --claim groups=${group}`);
    }
    await Promise.all(services.map((each) => addService(company, admin, each)));

    const standbyAdmin = company.withToken("admin", company.adminToken(eu), eu);
    const { Ticket } = fields(await admin("holdfast region invite -o json 2>/dev/null"));
    await standbyAdmin(`holdfast region join ${Ticket}`);
    await admin(`holdfast region identities share ${eu}`);
    await standbyAdmin(`holdfast region identities follow ${us} --yes`);
    await admin(`holdfast region protect --to ${eu}`);
    await company.adminIn(eu)(`holdfast region stand-in enable ${us}`);

    await signInEveryone();
    await dana("cd shop; holdfast get URL", /^https:\/\/localhost\/$/);
  });

  chapter(
    "they upgrade the primary region to 0.6.0, while the standby stays on 0.5.0",
    async () => {
      await otto("holdfast backup create before-upgrade.hfb");
      company.command = (await releasedBuild("0.6.0")).cli;
      await company.upgrade(us);

      await dana("cd shop; holdfast get URL", /^https:\/\/localhost\/$/);
      await otto("holdfast region readiness");
      const proposal = await propose("set -e prod PORT=3001");
      await lee(`holdfast proposal approve ${proposal}`);
      production.shop["PORT"] = "3001";
      await admin("cd mail; holdfast setup mail --dry-run", /Until eu-west-1 is upgraded/);
      await admin("holdfast env create tools/prod/ --dry-run", /Until eu-west-1 is upgraded/);
    },
  );

  chapter("they upgrade the standby, and move two environments into the server", async () => {
    await admin("cd mail; holdfast setup mail --yes", /Converted/);
    await until("the standby has rejected the definition", () =>
      otto("holdfast region readiness", /mail\/prod/, 1).then(Boolean, () => false),
    );
    await company.upgrade(eu);
    await until("the standby has received the definition", () =>
      otto("holdfast region readiness").then(Boolean, () => false),
    );
    const invitation = await admin("holdfast region invite --standby 2>/dev/null");
    await company.adminIn(eu)(`holdfast region join ${invitation.trim()} --yes`);
    await admin("cd shop; holdfast setup shop --yes", /Converted/);
    defined.add("mail").add("shop");

    await dana("cd shop; holdfast run --no-mask -- printenv URL LOG_LEVEL", /localhost\/\ndebug\n/);
    await dana("cd shop; holdfast run -e prod -- true", /shop\/prod\//, 1);
    await dana("cd shop; holdfast list -e prod", /shared\/prod\/[^]*DATABASE_URL/, 1);
    const program = `sh -c 'echo "Serving with $DATABASE_URL $PORT."; exec sleep 86400'`;
    const variables = { ...credentials.get("shop"), ...company.addressOf("public") };
    inUse.shopServer = kept(
      company.begin(
        "shop",
        `cd shop; holdfast run -e prod --watch --no-mask -- ${program}`,
        variables,
      ),
    );
  });

  chapter("CI makes a preview for each pull request, with the identity of its job", async () => {
    const sub = "repo:acme/shop:pull_request";
    await admin("holdfast access create role/previews");
    await admin(
      `holdfast access provider put github --issuer ${github.issuer} --audience ${audience}`,
    );
    await admin(`holdfast access provider bind github role/previews --claim sub=${sub}`);
    await admin("holdfast access grant role/previews write shop/previews/");
    await admin(
      "holdfast access grant role/previews read shop/dev/ --with-sources",
      /shared\/dev\//,
    );
    ci = company.withToken("ci", await github.jwt({ sub }), "public");

    await openPreview(ci, 1);
    await openPreview(ci, 2);
    await ci("cd shop; holdfast env update shop/previews/1/ --include prod --yes", /prod/, 1);
    await ci("cd shop; holdfast env delete shop/previews/1/ --yes");
    // The pull request is reopened.
    await openPreview(ci, 1);
  });

  chapter("CI deploys the shop as a user of its own", async () => {
    await admin("holdfast access create user/deploy");
    await admin("holdfast access grant user/deploy read shop/prod/ --with-sources");
    inUse.deployToken = await tokenFrom(admin, "access token create user/deploy");
  });

  chapter("they upgrade both regions to 0.7.0, and convert the last project", async () => {
    company.command = (await releasedBuild("0.7.0")).cli;
    await company.upgrade(us);
    await checkProduction();
    await admin("cd shop; holdfast env update prod --share --yes", /eu-west-1/, 1);
    await company.upgrade(eu);

    for (const region of [us, eu]) {
      company.configure(region, { compactAudit: true });
      await company.upgrade(region);
    }
    await admin("cd billing; holdfast setup billing --yes", /every machine.\nConverted/);
    defined.add("billing");
  });

  chapter("they replace the grants on sources with shares", async () => {
    for (const service of services) {
      await admin(`cd ${service}; holdfast env update prod --share --yes`, /shared\/prod\//);
      await admin(`holdfast access revoke user/${service} shared/prod/`);
    }
    await admin("cd shop; holdfast env update dev --share --yes", /shared\/dev\//);
    await admin("holdfast access revoke company:group/developers shared/dev/");
    await admin("holdfast access grant readers/shop/previews/ read shop/dev/ shared/dev/");
    await admin("holdfast access revoke role/previews shop/dev/ shared/dev/");

    await checkPreview(ci, 1);
    await dana("cd shop; holdfast run --no-mask -- printenv URL LOG_LEVEL", /localhost\/\ndebug\n/);
    await dana("cd shop; holdfast list -e prod", /SENTRY_KEY/);
    await dana("holdfast secret get shared/prod/SENTRY_KEY", /Access denied/, 1);
    await ada("holdfast access who-can shared/prod/SENTRY_KEY", /user\/billing/);
  });

  chapter("Pat has the database's password rotated", async () => {
    company.write("postgres.pem", database.server.place.sslrootcert);
    company.write(
      "root.json",
      JSON.stringify({ ...database.server.place, ...database.server.superuser }),
    );
    await pat("holdfast secret create admin/postgres --value-stdin < root.json");
    await pat(
      "cd shop; holdfast rotation setup DATABASE_URL -e prod --superuser admin/postgres --trust ../postgres.pem --yes",
    );
    await pat(`holdfast secret rotate ${login}`);
    await database.untilRotated(admin);
  });

  chapter("Dana proposes changes of production, and Lee reviews them", async () => {
    await dana("cd shop; holdfast set -e prod MAPS_KEY=maps-3e7d20c5f9", /--propose/, 1);
    const proposal = await propose("set -e prod MAPS_KEY=maps-3e7d20c5f9");
    await dana(`holdfast proposal approve ${proposal}`, /Another person/, 1);
    await lee(`holdfast proposal show ${proposal} --show-values`, /maps-3e7d20c5f9/);
    await lee(`holdfast proposal approve ${proposal}`);
    production.shop["MAPS_KEY"] = "maps-3e7d20c5f9";
    await lee("cd shop; holdfast history MAPS_KEY -e prod", /dana/);

    await lee("holdfast set -e shared/prod/ LOG_LEVEL=error");
    production.shared["LOG_LEVEL"] = "error";
    await pat("cd shop; holdfast get MAPS_KEY -e prod");
    pendingProposal = await propose("set -e prod PORT=3002");
    await otto("holdfast region readiness");
    await otto("holdfast doctor");
  });

  chapter("they upgrade both regions from 0.7.0", async () => {
    company.command = (await installedFromTarball()).command;
    await company.upgrade(us);
    await checkProduction();
    await admin("holdfast access grant company:group/leads own shop/", /eu-west-1/, 1);
    await company.upgrade(eu);
    await admin("holdfast access policy lint --stored --since 0.7.0");
    await until("the primary region knows of the standby's upgrade", () =>
      admin("holdfast access grant company:group/leads own shop/").then(Boolean, () => false),
    );
  });

  chapter("Lee protects production, and replaces the user of CI with a service token", async () => {
    await lee("cd shop; holdfast env update prod --protect --yes");
    await pat("cd shop; holdfast unset -e prod MAPS_KEY --yes --force", /is protected/, 1);
    await admin("holdfast secret delete shared/prod/SENTRY_KEY --yes", /shop\/prod\//, 1);

    await dana("cd shop; holdfast token create deploy -e prod", /own/, 1);
    inUse.deployToken = await tokenFrom(lee, "token create deploy -e shop/prod/");
    await admin("holdfast access delete user/deploy");
  });

  chapter("Dana encrypts a file for billing with sops", async () => {
    const { ARN } = fields(
      await admin("holdfast key create --alias alias/sops -o json 2>/dev/null"),
    );
    await admin("holdfast key grant alias/sops company:group/developers encrypt");
    await admin("holdfast key grant alias/sops user/billing decrypt");
    company.write(
      "people/dana/.aws/config",
      `[default]\ncredential_process = '${process.execPath}' '${company.command}' access aws-credentials\n`,
    );
    company.write("billing/settings.yaml", "bank: first-account\n");
    await dana(sops(`encrypt --kms ${ARN} billing/settings.yaml > billing/settings.enc.yaml`));
    inUse.settings = "bank: first-account\n";
    await dana(sops("decrypt billing/settings.enc.yaml"), /AccessDenied/, 128);
    await otto("holdfast region readiness", /alias\/sops/);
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
    await lee(`holdfast proposal approve ${pendingProposal}`, /failover/, 1);
    await lee(`holdfast proposal approve ${await propose("set -e prod PORT=3002 BANNER=on")}`);
    Object.assign(production.shop, { PORT: "3002", BANNER: "on" });

    await checkPreview(ci, 2);
    await ci("cd shop; holdfast env delete shop/previews/2/ --yes");
    await openPreview(ci, 3);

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
    await lee("cd shop; holdfast import .env -e prod --existing overwrite --yes");
    const removal = "cd shop; holdfast env update prod --remove-include shared/prod/ --yes";
    await lee(removal, /is protected/, 1);
    await lee(`${removal} --override-protection`);
    await admin(`holdfast secret rotate ${login}`);
    await database.untilRotated(admin);

    await lee(`${restore} --dry-run --override-protection`, /DATABASE_LOGIN[^]*rotat/);
    await lee(`${restore} --skip-rotated --yes`, /DEBUG/, 1);
    await lee(`${restore} --skip-rotated --yes --override-protection`);
  });

  chapter("the primary region returns, and Otto fails back", async () => {
    const late = await propose("set -e prod BANNER=off");
    await company.start(us);
    await checkProduction();
    await otto("holdfast region failback --yes", new RegExp(late));
    company.pointNameAt(us);
    await signInAgain("otto", "dana", "lee", "ada");

    await lee(`holdfast proposal approve ${pendingProposal}`, /cancelled/, 1);
    await lee(`holdfast proposal approve ${await propose("set -e prod BANNER=off")}`);
    production.shop["BANNER"] = "off";
    await assert.rejects(signInAgain("pat"), /not a code/);
    await checkPreview(ci, 3);
    await ci("cd shop; holdfast run -e shop/previews/2/ -- true", /no variable/, 1);
    await ci("cd shop; holdfast env delete shop/previews/3/ --yes");
    await admin(`holdfast secret rotate ${login}`);
    await database.untilRotated(admin);
    const left = await admin(
      `${offboard} --dry-run -o text`,
      /revoked: none[^]*admin\/postgres#password/,
    );
    assert.doesNotMatch(left, /rotation cancel/);
  });

  chapter("they spread the primary region over three sites, and lose the leader's", async () => {
    company.configure(us, { site: "virginia" });
    await company.upgrade(us);
    for (const site of ["ohio", "oregon"] as const) {
      const { Token = "" } = fields(await admin("holdfast cluster add -o json 2>/dev/null"));
      await company.addSite(site, Token);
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
    await admin(`${offboard} --dry-run --strict`, /The list is incomplete/, 1);

    await company.start(us);
    await admin("holdfast cluster wait");
    await ada("holdfast secret readers shared/prod/SENTRY_KEY", /user\/billing/);
  });

  chapter("an administrator works through Pat's checklist", async () => {
    const checklist = `${offboard} --dry-run --strict`;
    const report = await admin(checklist, /has ended in[^]*^admin\/postgres@/m, 1);
    assert.match(
      report,
      /Replaced here.*shop\/prod\/ \(protected\)\n(?:.+\n)*shop\/prod\/MAPS_KEY@/,
    );
    assert.match(report, /Retired by Holdfast.*\n(?:.+\n)*# shop\/prod\/DATABASE_LOGIN/);

    await admin(`${checklist} --accept shop/prod/ --accept shared/prod/`, /Still in use: admin/, 1);
    const password = "second-4c7e19ab";
    await (
      await database.sql(`ALTER ROLE ${database.server.superuser.username} PASSWORD '${password}'`)
    ).end();
    company.write(
      "root.json",
      JSON.stringify({ ...database.server.place, ...database.server.superuser, password }),
    );
    await admin("holdfast secret put admin/postgres --value-stdin < root.json");
    await admin(checklist, /Replaced here.*admin\//, 1);

    company.write("accepted.txt", report.match(/^[\w/]+@.*\n/gm)?.join("") ?? "");
    await admin(`${checklist} --accept-file accepted.txt`, /^0 open, .* accepted by /m);
    await admin(`holdfast secret rotate ${login}`);
    await database.untilRotated(admin);
  });

  chapter("at the end of the month, the reports tell what happened", async () => {
    await otto("holdfast region readiness");
    await otto("holdfast doctor", /^ok +orphans/m);
    await company.adminIn(eu)("holdfast doctor");
    assert.doesNotMatch(
      await ada("holdfast access who-can shop/prod/MAPS_KEY", /lee@/),
      /pat@|dana@/,
    );
    await ada("holdfast secret readers shop/prod/MAPS_KEY", /pat@/);
    await ada("holdfast env list", /shop\/previews\/1\//);
    await ada("cd shop; holdfast history PORT -e prod", /dana@example.com, approved by lee@/);
  });
});
