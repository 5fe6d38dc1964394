// docs/start/teams.md as its readers play it. After its first block, no administrator takes part.
import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, it } from "mocha";
import { until } from "../support/waiting.ts";
import { WebhookReceiver } from "../support/webhook-receiver.ts";
import { describeConsole } from "./browser.ts";
import { startIdentityProvider, type IdentityProvider } from "./identity-provider.ts";
import { blocksOf, TeamShell } from "./team-shell.ts";

const [connect, application, deploy, , proposal, review, share, like] = blocksOf(
  "start/teams.md",
  "sh",
);
const accounts = { lee: ["leads"], devi: ["developers"] };

describeConsole(
  "a team that follows the manual",
  function (harness) {
    this.bail(true);
    let provider: IdentityProvider;
    let shell: TeamShell;
    let slack: WebhookReceiver;

    const asLead = (script = "") => shell.run("lee", script);
    const hasInSlack = (text: string) =>
      until(`Slack has ${text}`, () => slack.deliveries.some(({ body }) => body.includes(text)));

    /** Runs the step that `token create` has printed, on a machine with only the token. */
    function deployWith(created: string, issued: string, variable: string): Promise<string> {
      const [token] = /^HOLDFAST_TOKEN=\S+$/m.exec(issued) ?? [];
      const [step] =
        /(?<=with this step:\n\n)[^]*?^HOLDFAST_MASK=1 holdfast run .*/m.exec(created) ?? [];
      writeFileSync(
        join(shell.folder, "step.sh"),
        String(step).replace("-- npm start", `--no-mask -- printenv ${variable}`),
      );
      // Without /usr/local/bin on the PATH, the installer stays in the home folder even as root.
      const variables = `HOME="$HOME" PATH="$HOME:/usr/bin:/bin" ${token}`;
      const run = `env -i ${variables} sh -e ../step.sh > out; tail -n 1 out`;
      return shell.run("runner", `cd "$HOME"; ln -sf '${process.execPath}' node; ${run}`);
    }

    before(async () => {
      provider = await startIdentityProvider([await harness.url("/api/sso/callback")], accounts);
      shell = new TeamShell(harness, provider);
      slack = await WebhookReceiver.start();
      writeFileSync(join(shell.folder, "slack-url.txt"), slack.url);
      await shell.run("admin", String(connect));
      await shell.logIn("lee");
    });

    after(async () => {
      await provider[Symbol.asyncDispose]();
      await slack[Symbol.asyncDispose]();
      await harness.fleet.stop(undefined, "at_once");
    });

    it("lets a lead set up and deploy an application that a developer can only run in dev", async () => {
      await asLead(application);
      const created = await asLead(deploy);
      // Only someone who has a grant can sign in.
      await shell.logIn("devi");

      assert.equal(await deployWith(created, created, "STRIPE_LIVE"), "live-value\n");
      assert.match(await shell.run("devi", "holdfast get STRIPE_TEST"), /test-value/);
      await shell.run("devi", "holdfast get -e prod STRIPE_LIVE", 1);
      await shell.run("devi", "holdfast token create mine -e dev", 1);
    });

    it("takes a developer's change into production through Slack and a lead", async () => {
      const printed = await shell.run("devi", `echo maps | ${proposal}`);
      const [, id = ""] = /proposal approve (\S+)/.exec(printed) ?? [];
      await hasInSlack(id);

      await asLead(String(review).replaceAll("ID", id));

      assert.match(await asLead("holdfast get -e prod MAPS_KEY"), /maps/);
    });

    it("lets a lead share values and run a second application, in seven commands", async () => {
      await asLead(String(share).replace("mail.example.com", "127.0.0.1"));
      await asLead(
        `mkdir billing; cp slack-url.txt billing; cd billing; ${String(like).trim()} --yes`,
      );
      const created = await asLead(`cd billing; ${deploy}`);
      const renewed = await asLead("cd billing; holdfast token renew deploy -e prod");
      await asLead("cd billing; holdfast set -e prod INVOICES=on");

      for (const issued of [created, renewed]) {
        assert.equal(await deployWith(created, issued, "MAIL_HOST"), "127.0.0.1\n");
      }
      await hasInSlack("INVOICES");
      assert.match(await shell.run("devi", "holdfast list -e billing/prod/"), /INVOICES/);
    });
  },
  { shape: { regions: ["eu-north-1"], nodesPerRegion: 1 } },
);
