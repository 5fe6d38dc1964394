// The users of a play, whose access is taken away in whichever region accepts that. In the end what
// was revoked stays so, or is listed, unless a restore has destroyed every region that knew.
import assert from "node:assert/strict";
import { policyText } from "../../core/access/example-policy.ts";
import type { Chance } from "../../simulation/chance.ts";
import { orRefused, type FleetInProcess } from "./fleet-in-process.ts";
import { RegionInProcess } from "./region-in-process.ts";

interface User {
  readonly principal: string;
  readonly tokenId: string;
  readonly way: Way;
}

interface Way {
  readonly revoke: (region: RegionInProcess, user: User) => Promise<unknown>;
  readonly grant?: (region: RegionInProcess, user: User) => Promise<unknown>;
}

const policyName = "reads";
/** What can be granted again may be undone, if that is listed; the rest never is. */
const ways: readonly Way[] = [
  { revoke: (region, { principal }) => region.call("DeletePrincipal", { principal }) },
  {
    revoke: (region, { principal, tokenId }) => region.call("DeleteToken", { principal, tokenId }),
  },
  {
    revoke: (region, { principal, tokenId }) =>
      region.call("UpdateToken", { principal, tokenId, active: false }),
  },
  {
    revoke: (region, { principal }) =>
      region.call("UpdatePrincipal", { principal, disabled: true }),
    grant: (region, { principal }) =>
      region.call("UpdatePrincipal", { principal, disabled: false }),
  },
  {
    revoke: (region, { principal }) =>
      region.call("DetachPolicy", { holder: principal, policyName }),
    grant: (region, { principal }) =>
      region.call("AttachPolicy", { holder: principal, policyName }),
  },
];

export class PlayRevocations {
  readonly #fleet: FleetInProcess;
  readonly #chance: Chance;
  readonly #users: User[] = [];
  readonly #revoked = new Set<User>();

  constructor(fleet: FleetInProcess, chance: Chance) {
    this.#fleet = fleet;
    this.#chance = chance;
  }

  async setUp(origin: RegionInProcess): Promise<void> {
    const policyDocument = policyText({ Effect: "Allow", Action: "*", Resource: "*" });
    await origin.call("PutPolicy", { policyName, policyDocument });
    for (const [number, way] of [...ways, ...ways].entries()) {
      const principal = `user/number-${number}`;
      await origin.call("CreatePrincipal", { principal });
      await origin.call("AttachPolicy", { holder: principal, policyName });
      const { tokenId = "" } = await origin.call("CreateToken", { principal });
      this.#users.push({ principal, tokenId, way });
    }
    for (const region of this.#fleet.regions.filter((each) => each !== origin)) {
      await origin.call("ShareIdentities", { region: region.name });
      await region.call("FollowIdentities", { region: origin.name });
    }
  }

  async change(region: RegionInProcess): Promise<void> {
    const user = this.#chance.pick(this.#users);
    const { revoke, grant } = user.way;
    if (this.#hasAccess(region, user)) {
      if ((await orRefused(revoke(region, user))) !== undefined) this.#revoked.add(user);
    } else if (grant !== undefined && (await orRefused(grant(region, user))) !== undefined) {
      this.#revoked.delete(user);
    }
  }

  /** Called with the region that a restore is about to destroy. */
  async noteLoss(lost: RegionInProcess): Promise<void> {
    await this.#checkKnown();
    const left = this.#fleet.regions.filter((region) => region !== lost);
    for (const user of this.#revoked) {
      if (!(await this.#isKnown(left, user))) this.#revoked.delete(user);
    }
  }

  async checkEnd(): Promise<void> {
    const { regions } = this.#fleet;
    await this.#checkKnown();
    for (const user of this.#users) {
      const access = new Set(regions.map((region) => this.#hasAccess(region, user)));
      assert.equal(access.size, 1, `the regions agree on ${user.principal}`);
    }
    const accepted = regions.map((region) =>
      orRefused(region.call("CreatePrincipal", { principal: "user/last" })),
    );
    const deciding = (await Promise.all(accepted)).filter((reply) => reply !== undefined);
    assert.equal(deciding.length, 1, "one region decides about identities");
  }

  async #checkKnown(): Promise<void> {
    for (const user of this.#revoked) {
      const isKnown = await this.#isKnown(this.#fleet.regions, user);
      assert.ok(isKnown, `${user.principal} was revoked, and has access again`);
    }
  }

  async #isKnown(regions: readonly RegionInProcess[], user: User): Promise<boolean> {
    if (regions.some((region) => !this.#hasAccess(region, user))) return true;
    return user.way.grant !== undefined && isListed(regions, user);
  }

  #hasAccess({ parts }: RegionInProcess, { tokenId }: User): boolean {
    const { known } = parts.access;
    const record = known.principal(known.holderOf(tokenId, parts.clock.now()) ?? "")?.record;
    return record?.disabled === false && record.attachedPolicies.includes(policyName);
  }
}

async function isListed(regions: readonly RegionInProcess[], user: User): Promise<boolean> {
  const statuses = await Promise.all(regions.map((region) => region.call("ListRegions", {})));
  return statuses.some(({ replacedIdentities = [] }) =>
    replacedIdentities.includes(`principal ${user.principal}`),
  );
}
