import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, it } from "mocha";
import { readConfig, type AgentConfig } from "../../src/agent/config.ts";
import { temporaryFolder } from "../support/temporary-folder.ts";

async function configOf(text: string | Uint8Array): Promise<AgentConfig> {
  await using folder = await temporaryFolder();
  writeFileSync(join(folder.path, "agent.toml"), text);
  return readConfig(join(folder.path, "agent.toml"));
}

describe("the agent's configuration", () => {
  it("reads AWS's flat keys as it reads the nested ones, which win", async () => {
    const flat = await configOf(`
      log_level = "WARN"
      http_port = "2774"
      ttl_seconds = 60
      ssrf_headers = ["X-A"]
      [[prefetch.secrets]]
      secret_id = "db"`);
    const nested = await configOf(`
      ttl_seconds = 1
      logging.log_level = "warn"
      [capabilities.secrets_manager]
      enabled = true
      http_port = 2774
      cache.ttl_seconds = 60
      security.ssrf_headers = ["X-A"]
      prefetch.secrets = [{ secret_id = "db" }]`);

    assert.equal(JSON.stringify(flat), JSON.stringify(nested));
    assert.equal(flat.capabilities.secrets_manager.cache.ttl_seconds, 60);
  });

  it("reads a file that Windows saved", async () => {
    const config = await configOf(Buffer.from("\ufeffmax_conn = 5\r\n", "utf16le"));

    assert.equal(config.capabilities.secrets_manager.max_conn, 5);
  });

  it("names what is wrong, without quoting the file", async () => {
    await assert.rejects(configOf("ttl_seconds = 3601"), /cache\.ttl_seconds: .*3600/);
    await assert.rejects(configOf("ttl_second = 1"), /Unrecognized key: "ttl_second"/);
    await assert.rejects(configOf("capabilities = 1"), /capabilities: .*expected object/);
    await assert.rejects(configOf("\nregion = hunter2"), /: invalid TOML at line 2, column \d+$/);
  });
});
