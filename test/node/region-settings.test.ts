import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { configurationSchema, type ConfigurationFile } from "../../src/node/config/config.ts";
import { defaults, newConfiguration, withFlags } from "../../src/node/config/node-directory.ts";
import {
  applicableSettings,
  decodeSettings,
  encodeSettings,
  missingSettings,
} from "../../src/node/config/region-settings.ts";

function node(host: string, settings: Partial<ConfigurationFile> = {}) {
  const file = newConfiguration({ ...defaults, clusterId: "c", nodeId: "n", ...settings });
  const advertise = { host, port: undefined };
  return configurationSchema.parse(withFlags(file, { dataDir: "", advertise }));
}

function recordedBy(settings: Partial<ConfigurationFile>) {
  return decodeSettings(encodeSettings(node("10.0.0.1", settings)));
}

describe("the settings in a backup", () => {
  const copied = {
    hostNames: ["secrets.example.com"],
    trustedProxies: ["10.1.0.0/16"],
    limits: { quotas: { tagsPerSecret: 7 } },
    rotation: { functionHosts: ["hooks.example.com"] },
    watch: { streams: 5 },
  };

  it("are empty for a region with the defaults", () => {
    assert.deepEqual(recordedBy({}), {});
    assert.equal(missingSettings({}, node("10.0.0.2")), undefined);
  });

  it("give a node on another machine what the old one had", () => {
    const recorded = recordedBy(copied);

    const restored = node("10.0.0.2", applicableSettings(recorded));

    assert.deepEqual(restored, node("10.0.0.2", copied));
    assert.equal(missingSettings(recorded, restored), undefined);
  });

  it("are named with their values where the new node differs", () => {
    const restored = node("10.0.0.2", { ...copied, hostNames: [], rotation: {} });

    assert.match(
      missingSettings(recordedBy(copied), restored) ?? "",
      /applied: hostNames \(was \["secrets.example.com"\]\), rotation \(was .*hooks.example.com"\]\}\)\. /,
    );
  });

  it("hold only the names of sections with files and destinations", () => {
    const backup = { to: "s3://backups/eu" };
    const audit = { https: { url: "https://audit.example.com/?key=hunter2" } };
    const recorded = recordedBy({ backup, audit, console: { enabled: false } });

    assert.deepEqual(recorded, { console: null, audit: null, backup: null });
    assert.deepEqual(applicableSettings(recorded), {});
    assert.match(
      missingSettings(recorded, node("10.0.0.2", { backup })) ?? "",
      /: console, audit\. /,
    );
  });

  it("are named and not applied if they are too large, unknown, or not meant to be copied", () => {
    const functionHosts = Array.from({ length: 3_000 }, (_, at) => `host-${at}.example.com`);
    const recorded = {
      ...recordedBy({ rotation: { functionHosts } }),
      limits: { newer: 1 },
      newer: null,
      unseal: [{ kind: "command", program: ["true"] }],
    };

    assert.deepEqual(applicableSettings(recorded), {});
    assert.match(
      missingSettings(recorded, node("10.0.0.2")) ?? "",
      /: rotation, limits .*, newer, unseal /,
    );
  });

  it("are all named for a backup of an earlier release", () => {
    assert.match(
      missingSettings(decodeSettings(), node("10.0.0.2")) ?? "",
      /does not record .* hostNames, trustedProxies, limits, rotation, /,
    );
  });
});
