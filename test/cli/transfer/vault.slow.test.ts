// `holdfast import` and `export` as processes, with a real Vault.
import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { after, before, describe, it } from "mocha";
import { policyText } from "../../core/access/example-policy.ts";
import { requireProgram } from "../../support/private-server.ts";
import { startVault, vaultProgram, type TestVault } from "./stores.ts";
import { twoEnds } from "./two-ends.ts";

describe("import and export", () => {
  const { ends, holdfast, valueOf, followManual } = twoEnds();

  describe("with Vault", () => {
    let vault: TestVault;
    const opened: AsyncDisposable[] = [];
    const put = (path: string, fields: string) =>
      vault.call("POST", `secret/data/${path}`, `{"data":${fields}}`);

    before(async function () {
      vault = await startVault(requireProgram(this, vaultProgram));
      opened.push(vault);
      ends.environment = { ...ends.environment, ...vault.environment };
      await vault.call("POST", "sys/mounts/kv/one", { type: "kv", options: { version: "1" } });
    });

    after(async () => {
      for (const each of opened) await each[Symbol.asyncDispose]();
    });

    it("import history and metadata, and no deleted secret", async () => {
      for (const n of [1, 2, 3]) await put("apps/db", `{"password":"hunter${n}"}`);
      await vault.call("POST", "secret/destroy/apps/db", { versions: [1] });
      await vault.call("POST", "secret/metadata/apps/db", { custom_metadata: { team: "pay" } });
      await put("apps/db/replica", '{"port":5432}');
      for (const n of [1, 2]) await put("apps/retired", `{"password":"hunter${n}"}`);
      await vault.call("DELETE", "secret/data/apps/retired");

      await followManual("## Vault and OpenBao", 2);

      assert.equal(await valueOf("apps/db"), '{"password":"hunter3"}');
      assert.equal(await valueOf("apps/db", "AWSPREVIOUS"), '{"password":"hunter2"}');
      assert.equal(await valueOf("apps/db/replica"), '{"port":5432}');
      const { tags } = await ends.region.client.describeSecret({ secretId: "apps/db" });
      assert.deepEqual(tags, [{ key: "team", value: "pay" }]);
      await assert.rejects(valueOf("apps/retired"), { code: "secret_not_found" });
    });

    it("report every 403", async () => {
      for (const path of ["open", "shut", "folder/x"]) await put(`some/${path}`, '{"a":"hunter"}');
      const policy = `path "secret/metadata/some/" { capabilities = ["list"] }
        path "secret/data/some/open" { capabilities = ["read"] }`;
      await vault.call("POST", "sys/policies/acl/some", { policy });
      await vault.call("POST", "auth/token/create", { id: "some", policies: ["some"] });

      const plan = await holdfast("import vault:secret/some/ --dry-run", 1, {
        VAULT_TOKEN: "some",
      });

      assert.match(
        plan,
        /\ncreate +open\ninvalid +secret\/some\/folder\/: .*403.*\ninvalid +shut: .*403/,
      );
    });

    it("export to both versions of the engine, and read back unchanged", async () => {
      const values = {
        text: "hunter2",
        bytes: Buffer.of(0, 255),
        "a+b/json": '{"n":12345678901234567890}',
      };
      for (const [name, value] of Object.entries(values)) {
        const content =
          typeof value === "string"
            ? { secretString: value }
            : { secretBinary: Buffer.from(value) };
        await ends.region.client.createSecret({
          name: `leave/${name}`,
          tags: [{ key: "a", value: "b" }],
          ...content,
        });
      }

      for (const mount of ["secret", "kv/one"]) {
        await holdfast(`export vault:${mount}/left --prefix leave/ --yes`);
        await holdfast(`import vault:${mount}/left --prefix ${mount}/ --yes --current-only`);

        for (const [name, value] of Object.entries(values)) {
          assert.deepEqual(await valueOf(`${mount}/${name}`), value);
        }
      }
      assert.match(
        await vault.call("GET", "kv/one/left/a+b/json"),
        /"data":\{"n":12345678901234567890\}/,
      );
    });

    it("migrate in and out as the manual shows", async function () {
      requireProgram(this, { places: ["/usr/bin/aws"], install: "apt-get install awscli" });
      await ends.aws.client.createSecret({ name: "shop/db", secretString: '{"password":"first"}' });
      await put("team/api", '{"token":"one"}');

      await followManual("## From AWS", 8, "migrating");
      await followManual("## From Vault", 6, "migrating");
      await followManual("## From .env files", 7, "migrating");
      await followManual("## Back out", 7, "migrating");
    });

    it("fail when the token ends, also with --skip-invalid", async () => {
      for (const at of [1, 2, 3, 4]) await put(`ends/${at}`, '{"a":"hunter"}');
      await vault.call("POST", "auth/token/create", { id: "short", num_uses: 4 });

      const printed = await holdfast("import vault:secret/ends --yes --skip-invalid", 1, {
        VAULT_TOKEN: "short",
      });

      assert.match(printed, /token has expired/);
    });

    it("plan for what the token may write, and move a value whose metadata cannot move", async () => {
      const tags = [
        { key: "empty", value: "" },
        { key: "a", value: "b" },
      ];
      for (const name of ["all", "untagged", "shut"]) {
        await ends.region.client.createSecret({
          name: `fit/${name}`,
          description: "d",
          tags,
          secretString: '{"a":"hunter"}',
        });
      }
      const policy = `path "secret/*" { capabilities = ["read"] }
        path "secret/+/fit/all" { capabilities = ["read", "create", "update"] }
        path "secret/data/fit/untagged" { capabilities = ["read", "create"] }`;
      await vault.call("POST", "sys/policies/acl/fit", { policy });
      await vault.call("POST", "auth/token/create", { id: "fit", policies: ["fit"] });

      const plan = await holdfast("export vault:secret/fit --prefix fit/ --yes --skip-invalid", 0, {
        VAULT_TOKEN: "fit",
      });

      assert.match(plan, /^note +all: .* left out: empty$/m);
      assert.match(plan, /^note +all: Vault cannot hold its description/m);
      assert.match(plan, /^note +untagged: .* left out: empty, a$/m);
      assert.match(plan, /^invalid +shut: the Vault token may not create it$/m);
      assert.match(plan, /Wrote 2 secrets; 2 read back as in the source. Left out 1 invalid./);
    });

    it("say that a token's rights cannot be checked, and still move the value", async () => {
      const policy = 'path "secret/data/*" { capabilities = ["read", "create", "update"] }';
      await vault.call("POST", "sys/policies/acl/bare", { policy });
      await vault.call("POST", "auth/token/create", {
        id: "bare",
        policies: ["bare"],
        no_default_policy: true,
      });
      await ends.region.client.createSecret({
        name: "bare/a",
        tags: [{ key: "a", value: "b" }],
        secretString: '{"a":"1"}',
      });

      const printed = await holdfast("export vault:secret/bare --prefix bare/ --yes", 1, {
        VAULT_TOKEN: "bare",
      });

      assert.match(printed, /cannot check that it may write[^]*mismatch a: differs in tags\n/);
    });

    it("advise --current-only to a caller who may not keep dates", async () => {
      const { client } = ends.region;
      await put("dated/a", '{"a":"hunter"}');
      await client.createPrincipal({ principal: "user/writer" });
      const policyDocument = policyText({
        Effect: "Allow",
        Action: "secretsmanager:*",
        Resource: "*",
      });
      await client.putPolicy({ policyName: "write", policyDocument, holder: "user/writer" });
      const { token: HOLDFAST_TOKEN } = await client.createToken({ principal: "user/writer" });

      assert.match(
        await holdfast("import vault:secret/dated --dry-run", 1, { HOLDFAST_TOKEN }),
        /--current-only/,
      );
      await holdfast("import vault:secret/dated --yes --current-only", 0, { HOLDFAST_TOKEN });
    });

    it("find a mount in a child namespace", async () => {
      // Namespaces are a feature of Vault Enterprise, which gives a mount's path from the root.
      const responses: Record<string, object> = {
        "/v1/sys/internal/ui/mounts/team/kv/apps": { path: "admin/team/kv/", type: "kv" },
        "/v1/team/kv/apps/?list=true": { keys: ["db"] },
        "/v1/team/kv/apps/db": { a: "hunter" },
      };
      const server = createServer(({ url = "" }, response) => {
        response
          .writeHead(url in responses ? 200 : 404)
          .end(JSON.stringify({ ["data"]: responses[url] }));
      }).listen(0, "127.0.0.1");
      await once(server, "listening");
      const settings = {
        VAULT_ADDR: `http://127.0.0.1:${(server.address() as AddressInfo).port}`,
        VAULT_NAMESPACE: "admin",
      };

      const plan = await holdfast(
        "import vault:team/kv/apps --prefix ns/ --dry-run",
        0,
        settings,
      ).finally(() => server.close());

      assert.match(plan, /namespace admin\n.*\ncreate +ns\/db$/m);
    });

    it("wait when Vault's rate limit is reached", async () => {
      for (let at = 0; at < 6; at += 1) await put(`slow/${at}`, '{"a":"hunter"}');
      await vault.call("POST", "sys/quotas/rate-limit/slow", { path: "secret/", rate: 4 });

      assert.match(
        await holdfast("import vault:secret/slow --prefix slow/ --yes"),
        /Wrote 6 secrets; 6 read/,
      );
    });
  });
});
