import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { readSetting } from "./unit-file.ts";

describe("the unit for systemd", () => {
  it("starts the command that sets a node's options, by default with the former configuration", () => {
    assert.equal(
      readSetting("Service", "ExecStart"),
      "/usr/bin/env holdfast server $HOLDFAST_COMMAND",
    );
    assert.match(
      readSetting("Service", "Environment"),
      /HOLDFAST_COMMAND=run HOLDFAST_CONFIG=\/etc\/holdfast\/config\.json/,
    );
  });

  it("gives the node a folder for its key outside the data directory", () => {
    assert.match(
      readSetting("Service", "ExecStartPre"),
      /-m 700 -o holdfast .* \/etc\/holdfast\/keys$/,
    );
    assert.equal(readSetting("Service", "ReadWritePaths"), "-/etc/holdfast/keys -/mnt/backups");
  });

  it("never stops restarting a node after a temporary failure", () => {
    const permanent = readSetting("Service", "RestartPreventExitStatus").split(" ").map(Number);

    assert.equal(readSetting("Service", "Restart"), "always");
    assert.equal(readSetting("Unit", "StartLimitIntervalSec"), "0");
    assert.ok(!permanent.includes(75));
  });

  it("does not restart a node that needs an operator", () => {
    assert.equal(readSetting("Service", "RestartPreventExitStatus"), "2 65 77 78");
  });

  it("keeps what is in the node's memory there, and everybody else out of it", () => {
    const kept = {
      LimitCORE: "0",
      MemorySwapMax: "0",
      NoNewPrivileges: "yes",
      ProtectSystem: "strict",
      PrivateTmp: "yes",
      CapabilityBoundingSet: "",
      UMask: "0077",
    };
    for (const [name, value] of Object.entries(kept)) {
      assert.equal(readSetting("Service", name), value, name);
    }
    assert.match(readSetting("Service", "SystemCallFilter"), /^~.*@debug\b/);
    assert.match(readSetting("Service", "RestrictAddressFamilies"), /^AF_INET AF_INET6 AF_UNIX\b/);
    assert.ok(Number(readSetting("Service", "LimitNOFILE")) >= 65_536);
  });
});
