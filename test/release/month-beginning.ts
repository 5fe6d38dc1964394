// The first chapters of month.slow.test.ts, in which the team runs the releases from 0.5.0 to
// 0.8.0.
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
  signInEveryone,
  sops,
  sso,
  tokenFrom,
} from "./month-setting.ts";
import { releasedBuild } from "./released-build.ts";

/** What the later chapters take from these. */
export const story = {} as { ci: Shell; pendingProposal: string };

export function describeBeginning(): void {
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
      company.install(await releasedBuild("0.6.0"));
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
    const ci = company.withToken("ci", await github.jwt({ sub }), "public");
    story.ci = ci;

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
    company.install(await releasedBuild("0.7.0"));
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

    await checkPreview(story.ci, 1);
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
    story.pendingProposal = await propose("set -e prod PORT=3002");
    await otto("holdfast region readiness");
    await otto("holdfast doctor");
  });

  chapter("they upgrade both regions to 0.8.0", async () => {
    company.install(await releasedBuild("0.8.0"));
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
      `[default]\ncredential_process = ${company.quotedCommand} access aws-credentials\n`,
    );
    company.write("billing/settings.yaml", "bank: first-account\n");
    await dana(sops(`encrypt --kms ${ARN} billing/settings.yaml > billing/settings.enc.yaml`));
    inUse.settings = "bank: first-account\n";
    await dana(sops("decrypt billing/settings.enc.yaml"), /AccessDenied/, 128);
    await otto("holdfast region readiness", /alias\/sops/);
  });
}
