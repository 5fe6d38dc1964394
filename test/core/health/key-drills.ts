// The drills of the keys that applications use.
import { epochMs } from "../../../src/base/ids.ts";
import type { Drill } from "./drill.ts";
import type { SimulatedSite } from "./simulated-site.ts";
import { storeLocalState } from "../../features/replication/local-key-state.ts";

const keyId = "alias/sops";

async function useKey({ america, regions }: SimulatedSite): Promise<void> {
  await america.call("CreateKey", { aliasName: keyId });
  await america.call("GenerateDataKey", { keyId, keySpec: "AES_256" });
  await regions.settle();
}

function backUp({ regions }: SimulatedSite): void {
  const { clock, regions: all } = regions.fleet;
  clock.advance(10_000);
  for (const { machine } of all) {
    machine.backup = { ...machine.backup, lastVerifiedAt: epochMs(clock.now()) };
  }
}

export const keyDrills: readonly Drill<SimulatedSite>[] = [
  {
    check: "leader/keys",
    when: "a used key whose deletion is pending",
    cause: async (site) => {
      await useKey(site);
      backUp(site);
      await site.america.call("ScheduleKeyDeletion", { keyId, force: true });
    },
    prints: /^warning: alias\/sops will be destroyed on \d{4}-/,
    remedy: (_site, follow) => follow("key restore"),
  },
  {
    check: "leader/keys",
    when: "a used key that is newer than the last backup",
    cause: useKey,
    prints: /^warning: No verified backup has .* under alias\/sops\. The next scheduled backup/,
    remedy: backUp,
  },
  {
    check: "leader/keys",
    when: "a rotation of a used key that has waited for two days",
    cause: async (site) => {
      await useKey(site);
      await site.america.call("RotateKeyOnDemand", { keyId });
      site.regions.fleet.clock.advance(2 * 86_400_000);
      backUp(site);
    },
    prints: /^warning: alias\/sops was rotated on \d{4}-.*still encrypt with its earlier/,
    remedy: async ({ america, regions }) => {
      await regions.settle();
      await america.encryption.runJob();
    },
  },
  {
    check: "readiness/application_key_without_backup",
    when: "a used key that is newer than the last backup",
    cause: useKey,
    prints: /^ {2}alias\/sops$[^]*wait for the next one/m,
    remedy: backUp,
  },
  {
    check: "readiness/key_deletion_pending",
    when: "a key that was deleted in both regions, and restored in one",
    cause: async ({ america, europe, regions }) => {
      await america.call("CreateKey", { aliasName: keyId });
      await regions.settle();
      for (const region of [america, europe]) await region.call("ScheduleKeyDeletion", { keyId });
      await regions.settle();
      await america.call("CancelKeyDeletion", { keyId });
    },
    prints: /will destroy, although [^]*^ {2}alias\/sops$/m,
    remedy: (_site, follow) => follow("key restore", { KEY: keyId }),
  },
  {
    check: "readiness/key_not_disabled",
    when: "a disabled key that an earlier release has enabled in the other region",
    cause: async ({ america, europe, regions }) => {
      await america.call("CreateKey", { aliasName: keyId });
      await america.call("DisableKey", { keyId });
      await regions.settle();
      await storeLocalState(regions.fleet, europe.name, keyId, "Enabled");
    },
    prints: /but still work in [^]*^ {2}alias\/sops$/m,
    remedy: (_site, follow) => follow("key disable", { KEY: keyId }),
  },
  {
    check: "readiness/target_at_risk",
    when: "a used key that the other region has in no backup",
    cause: useKey,
    prints: /^ {2}keys: /m,
    remedy: backUp,
  },
  {
    check: "readiness/application_key_unusable",
    when: "a used key that is disabled in the other region",
    cause: async (site) => {
      await useKey(site);
      await storeLocalState(site.regions.fleet, site.europe.name, keyId, "Disabled");
    },
    prints: /^ {2}alias\/sops: its state is Disabled$/m,
    remedy: (_site, follow) => follow("key enable", { KEY: keyId }),
  },
];
