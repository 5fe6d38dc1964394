// What an offboarding, and the revocation of a grant, say about leased logins.
import { Leases } from "./leases.ts";
import type { Holdings } from "../../core/services/extensions.ts";
import { nameVisibleTo } from "../../core/services/listing/visible-secrets.ts";
import { allOf } from "../../core/services/all-records.ts";
import { leaseTables } from "./tables.ts";
import { includesSecret } from "../../core/access/grant-scope.ts";
import { commandLine, quotedCommand } from "../../contract/commands/remedy.ts";
import { utf8 } from "../../base/bytes.ts";
import type { Principal } from "../../core/access/principal.ts";
import type { SecretRecord } from "../../core/secrets/secret.ts";
import type { ServiceDeps } from "../../core/services/deps.ts";
import { isBehind } from "../../core/services/prediction/who.ts";
import { principalIn } from "../../core/services/principal-codec.ts";
import { definitionOf } from "./lease-definition.ts";

const hidden = "a leased secret that you may not see";

export function loginsHeld(leases: Leases): Holdings {
  return {
    async offboard(call, who, options) {
      const all = await leases.offboard(call.caller, who, options);
      const isVisible = nameVisibleTo(call);
      const held = all.filter((each) => options.dryRun && each.leases.length > 0);
      const command = commandLine("lease revoke", { principal: who.holder });
      const others = (await leases.leasedSecrets()).filter((secret) => {
        const creator = creatorOf(call.deps, secret);
        return creator !== undefined && !isBehind(who, creator) && isVisible(secret.name);
      });
      return {
        leasedByOthers: others.map(({ name }) => name),
        revoked: all.flatMap((each) => each.leases.map((name) => ({ kind: "lease", name }))),
        hasStuckLeases: all.some(({ isStuck }) => isStuck),
        leasedSecrets: held.map(({ name }) => ({ name: isVisible(name) ? name : hidden, command })),
        remaining: all.flatMap(({ name, warnings }) =>
          warnings.map((warning) => ({
            kind: "in a database",
            name: isVisible(name) ? `${name}: ${warning}` : `Sessions or objects, from ${hidden}`,
            command: "",
          })),
        ),
      };
    },

    // The leader revokes the logins by itself. These are the secrets where that is not enough.
    async outlasting(prefix, shown) {
      const statuses = await allOf(leases.deps.services.group.view, leaseTables.leaseStatus);
      return statuses.flatMap(([{ name, problem, replicas = 0 }]) => {
        if (!includesSecret(prefix, name)) return [];
        const login = `A leased login from ${shown(name)}`;
        if (problem !== undefined) {
          return `${login} may work until its database responds. See ${quotedCommand("lease list")}.`;
        }
        return replicas > 0
          ? `${login} ends, but not its open sessions on the database's replicas.`
          : [];
      });
    },
  };
}

function creatorOf(deps: ServiceDeps, secret: SecretRecord): Principal | undefined {
  try {
    return principalIn(utf8(definitionOf(deps, secret).creator));
  } catch {
    // A disabled key must not stop an offboarding.
    return undefined;
  }
}
