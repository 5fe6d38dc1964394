import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { describe, it } from "mocha";
import { packageFolder } from "../../src/base/package-folder.ts";

const unit = readFileSync(join(packageFolder(), "cluster/systemd/holdfast.service"), "utf8");
const settings = new Map(
  unit.split("\n").flatMap((line): (readonly [string, string])[] => {
    const [, name, value] = /^(\w+)=(.*)$/.exec(line) ?? [];
    return name === undefined || value === undefined ? [] : [[name, value]];
  }),
);

describe("the unit for systemd", () => {
  it("starts the command that sets a node's options, by default with the former configuration", () => {
    assert.equal(settings.get("ExecStart"), "/usr/bin/env holdfast server $HOLDFAST_COMMAND");
    assert.match(unit, /HOLDFAST_COMMAND=run HOLDFAST_CONFIG=\/etc\/holdfast\/config\.json/);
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
    for (const [name, value] of Object.entries(kept)) assert.equal(settings.get(name), value, name);
    assert.match(settings.get("SystemCallFilter") ?? "", /^~.*@debug\b/);
    assert.match(settings.get("RestrictAddressFamilies") ?? "", /^AF_INET AF_INET6 AF_UNIX\b/);
    assert.ok(Number(settings.get("LimitNOFILE")) >= 65_536);
  });
});
