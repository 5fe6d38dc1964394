// A login ends with the access under which it was issued.
import assert from "node:assert/strict";
import { afterEach, beforeEach, describe, it } from "mocha";
import { policyText } from "../../core/access/example-policy.ts";
import { leasingPostgres, type LeasingPostgres } from "../../support/leasing-postgres.ts";
import { MovableClock } from "../../support/movable-clock.ts";
import { sharedPostgres } from "../../support/postgres-server.ts";
import { until } from "../../support/waiting.ts";
import { query, type LeasedLogin } from "./leased-region.ts";
import { trusting } from "../../core/services/authorization/search/region.ts";
import { commandsIn, leasingNode, type LeasingNode } from "./leasing-node.ts";

describe("the logins of a holder whose access ends", () => {
  let clock: MovableClock;
  let node: LeasingNode;
  let postgres: LeasingPostgres;
  let dana: Awaited<ReturnType<LeasingNode["holder"]>>;

  const dropped = ({ username }: LeasedLogin) =>
    until("the user is dropped", async () => !(await postgres.users()).includes(username));
  const works = (login: LeasedLogin) => query(postgres.server, "SELECT 1", login);
  const secondsLeft = ({ expiresAt }: LeasedLogin) => (Date.parse(expiresAt) - clock.now()) / 1_000;
  const allow = (Effect: string) => {
    const statement = { Effect, Action: "secretsmanager:GetSecretValue", Resource: "*" };
    const policyDocument = policyText(statement);
    return node.client.putPolicy({ holder: "user/dana", policyName: "own", policyDocument });
  };

  /** Resolves once the leader has reviewed the holders in the present state. */
  let witnesses = 0;
  async function reviewed(): Promise<void> {
    const name = `witness-${(witnesses += 1)}`;
    const witness = await node.holder(name);
    await node.says(0, `access grant user/${name} read app/`);
    const login = await witness.login();
    await node.says(0, `access revoke user/${name} app/`);
    await dropped(login);
  }

  async function breakGlass(duration: string): Promise<string> {
    await node.says(
      0,
      "access approval set app/ --level read --approvers user/lead --break-glass user/dana",
    );
    const line = `access request read app/ --for ${duration} --reason outage --break-glass -o json`;
    return /"Id": "([^"]+)"/.exec(await dana.says(0, line))?.[1] ?? assert.fail("no request");
  }

  beforeEach(async function () {
    node = await leasingNode({ clock: (clock = new MovableClock()) });
    postgres = await leasingPostgres(await sharedPostgres(this), node.client, "root");
    await node.says(0, "lease create app/db --superuser root --role orders --period 7d");
    dana = await node.holder("dana");
    await node.holder("lead");
  });
  afterEach(async () => {
    await node[Symbol.asyncDispose]();
    await postgres[Symbol.asyncDispose]();
  });

  const withToken = ({ token = "" }) => commandsIn({ ...node.environment, HOLDFAST_TOKEN: token });

  it("go on after renewals with an overlap, and end with one that has none", async () => {
    const job = { prefix: "app/", name: "job" };
    const login = await withToken(await node.client.createServiceToken(job)).login();
    await node.says(0, "token renew job -e app/ --overlap 1m");
    clock.advance(61_000);
    await node.says(0, "token renew job -e app/ --overlap 1m");
    await reviewed();
    await works(login);

    await node.says(0, "token renew job -e app/ --overlap 0s");

    await dropped(login);
  });

  for (const verb of ["delete", "disable"]) {
    it(`end by access token ${verb}, unless they were read with another token`, async () => {
      await node.says(0, "access grant user/dana read app/");
      const leaked = await node.client.createToken({ principal: "user/dana" });
      const [login, kept] = [await withToken(leaked).login(), await dana.login()];

      await node.says(0, `access token ${verb} user/dana ${leaked.tokenId}`);

      await dropped(login);
      await works(kept);
      assert.deepEqual(await dana.login(), kept);
    });
  }

  for (const line of ["access token delete user/dana ID", "access end-sessions role/on-call"]) {
    it(`end with the role session that read them, by ${line}`, async () => {
      const trustPolicy = trusting("arn:aws:iam::000000000000:user/dana");
      await node.client.createPrincipal({ principal: "role/on-call", trustPolicy });
      await node.says(0, "access grant role/on-call read app/");
      const leaked = await node.client.createToken({ principal: "user/dana" });
      const { Token: token } = JSON.parse(
        await withToken(leaked).says(0, "access assume-role on-call -o json"),
      ) as { Token: string };
      const login = await withToken({ token }).login();

      await node.says(0, line.replace("ID", String(leaked.tokenId)));

      await dropped(login);
    });
  }

  it("are reported when the role that they came through no longer trusts the holder", async () => {
    const [principal, user] = ["role/on-call", "arn:aws:iam::000000000000:user/"];
    await node.client.createPrincipal({ principal, trustPolicy: trusting(`${user}dana`) });
    await node.says(0, "access grant role/on-call read app/");
    const { Token: token } = JSON.parse(
      await dana.says(0, "access assume-role on-call -o json"),
    ) as { Token: string };
    await commandsIn({ ...node.environment, HOLDFAST_TOKEN: token }).login();
    const lost = async () =>
      (await node.client.listLeases({ secretId: "app/db" })).leases.map(
        (each) => each.hasLostAccess,
      );
    assert.deepEqual(await lost(), [undefined]);

    await node.client.updatePrincipal({ principal, trustPolicy: trusting(`${user}lead`) });

    assert.deepEqual(await lost(), [true]);
  });

  for (const [how, line] of Object.entries({
    "its group's grant is revoked": "access revoke group/team app/",
    "its group's grant is lowered": "access grant group/team list app/",
    "it leaves the group": "access group remove team user/dana",
  })) {
    it(`are revoked when ${how}`, async () => {
      await node.client.createGroup({ group: "group/team" });
      await node.client.addToGroup({ group: "group/team", principal: "user/dana" });
      await node.says(0, "access grant group/team read app/");
      const [login, kept] = [await dana.login(), await node.login()];

      await node.says(0, line);

      await dropped(login);
      await works(kept);
    });
  }

  it("are revoked when its request is ended", async () => {
    const id = await breakGlass("1h");
    const login = await dana.login();

    await node.says(0, `access end ${id}`);

    await dropped(login);
  });

  it("expire with its request, in the database too, and say so", async () => {
    await breakGlass("1m");
    const login = await dana.login();
    const sql = `SELECT rolvaliduntil = '${login.expiresAt}' FROM pg_roles WHERE rolname = session_user`;

    assert.ok(secondsLeft(login) <= 60);
    assert.equal((await query(postgres.server, sql, login))[0], "true");
    assert.deepEqual(await dana.login(), login);
    assert.match(await dana.says(0, "secret get app/db"), /expires at .*, when your access ends/);
    assert.doesNotMatch(await node.says(0, "secret get app/db"), /access ends/);
    assert.ok((await node.says(0, "lease list -o json")).includes(login.expiresAt.slice(0, 19)));

    clock.advance(61_000);
    await dropped(login);
  });

  it("are followed by a longer one when its access is extended", async () => {
    await node.says(0, "access grant user/dana read app/ --for 10m");
    const first = await dana.login();

    await node.says(0, "access grant user/dana read app/");
    const second = await dana.login();

    assert.ok(secondsLeft(first) <= 600 && secondsLeft(second) > 3 * 3_600);
    await reviewed();
    for (const login of [first, second]) await works(login);
  });

  it("count toward the limit of their period", async () => {
    await node.says(0, "lease update app/db --max 1");
    await breakGlass("10m");
    await dana.login();

    assert.match(await node.says(1, "secret get app/db"), /limit of holders/);
  });

  it("last as long as the last of its grants", async () => {
    await node.says(0, "access grant user/dana read *");
    await breakGlass("1m");
    const login = await dana.login();
    assert.ok(secondsLeft(login) > 3 * 3_600);

    await node.client.deleteGrant({ holder: "user/dana", prefix: "*" });
    await reviewed();
    await works(login);

    clock.advance(61_000);
    await dropped(login);
  });

  it("stay while a policy lets it read, and are named once that is deleted", async () => {
    await allow("Allow");
    await node.says(0, "access grant user/dana read app/ --for 10m");
    const login = await dana.login();
    assert.ok(secondsLeft(login) > 3 * 3_600);
    await node.says(1, "access revoke user/dana app/");
    await reviewed();
    assert.doesNotMatch(await node.says(0, "lease list"), /no longer/);

    await node.says(0, "access policy delete own --of user/dana");

    const remedy = `user/dana could no longer read it.*holdfast lease revoke ${login.username}`;
    assert.match(await node.says(0, "lease list"), RegExp(remedy));
    await reviewed();
    await works(login);
    const doctor = () => node.says(0, "doctor -o json");
    await until("doctor names it", async () => /no longer read.*user\/dana/.test(await doctor()));
    await allow("Allow");
    await until("doctor is content", async () => !(await doctor()).includes("no longer read"));
  });

  it("stay under a new Deny, and end with the grant", async () => {
    await node.says(0, "access grant user/dana read app/");
    const login = await dana.login();

    await allow("Deny");
    await reviewed();
    await works(login);

    await node.says(0, "access revoke user/dana app/");
    await dropped(login);
  });

  it("cannot be changed by a manager, who does not learn the superuser's name", async () => {
    await node.says(0, "access grant user/dana manage app/");
    const explaining = { Effect: "Allow", Action: "holdfast:ExplainDecision", Resource: "*" };
    const policy = { policyName: "own", policyDocument: policyText(explaining) };
    await node.client.putPolicy({ holder: "user/dana", ...policy });

    const denial = await dana.says(1, "lease update app/db");
    const explain = `access explain ${/by its ID, ([\w/-]+)/.exec(denial)?.[1]}`;

    assert.match(denial, /no grant on <superuser>, and this needs read/);
    assert.doesNotMatch(denial + (await dana.says(0, explain)), /root/);
  });

  it("are listed by a dry run of offboarding, with the command that revokes them", async () => {
    await node.says(0, "access grant user/dana read app/");
    const login = await dana.login();
    const secrets = async () => {
      const report = await node.checked("access offboard user/dana --dry-run -o json");
      return (JSON.parse(report) as { Secrets: Record<string, string>[] }).Secrets;
    };

    const [{ Name, Rotation = "" } = {}] = await secrets();

    assert.equal(Name, "app/db");
    await node.says(0, Rotation.replace("holdfast ", ""));
    await dropped(login);
    assert.deepEqual(await secrets(), []);
  });
});
