// Owners trust workloads at random, while an administrator changes providers and bindings. After
// each step, every workload authenticates with every folder, and must become exactly the principal
// that a naive model names. So no owner's trust gives or takes anything outside its own folder.
import assert from "node:assert/strict";
import type { Principal } from "../../../../../src/core/access/principal.ts";
import { Chance } from "../../../../fuzz/chance.ts";
import { describePlatform, JobEntrance, type Job } from "../../../../features/grants/platform.ts";
import { announceOn } from "../../announced-members.ts";
import { administrator, token } from "../../service-node.ts";
import { folders, secrets } from "./owner-model.ts";
import type { Order } from "./random-region.ts";
import { emptyRegion, type Fields, type Region } from "./region.ts";

const stepsInWorld = 40;
const platforms = ["ci", "lab"];
/** The second subject begins with the first. */
const subjects = ["repo:shop", "repo:shop2"];
const roles = ["role/one", "role/two"];
/** Each owner is named after the folder that they own. */
const owned = { "user/shop": "shop/", "user/prod": "shop/prod/", "user/lib": "lib/" };
const jobs: readonly Job[] = platforms.flatMap((platform) =>
  subjects.flatMap((subject) =>
    [undefined, ...folders].map((folder) => ({ platform, subject, folder })),
  ),
);

interface Binding {
  readonly subject: string;
  readonly role: string;
}

interface Provider {
  /** The platform whose issuer it has now, or a text that is no platform's name. */
  issuer: string;
  isOpen: boolean;
  hasSignOn: boolean;
  bindings: Binding[];
}

interface Trust extends Job {
  readonly folder: string;
  readonly name: string;
  readonly who: string;
  /** A provider that is created again is another object. */
  readonly provider: Provider;
  readonly issuer: string;
  readonly until: number;
}

/** Returns how often each verdict of the model was reached. */
export async function seekTrustFaults({ seed, cases }: Order) {
  const counts: Record<string, number> = {};
  for (let world = 0; world * stepsInWorld < cases; world += 1) {
    const play = new Play(await emptyRegion(() => undefined), new Chance(seed, world), counts);
    try {
      await play.begin();
      for (let step = 0; step < stepsInWorld; step += 1) await play.step(`n${step}`);
    } catch (error) {
      throw play.region.failure(`Seed ${seed}, world ${world}: ${String(error)}`);
    }
  }
  return counts;
}

class Play {
  readonly region: Region;
  readonly #chance: Chance;
  readonly #counts: Record<string, number>;
  readonly #entrance: JobEntrance;
  readonly #owners = new Map<string, Principal>();
  readonly #providers = new Map<string, Provider>();
  readonly #trusts = new Set<Trust>();
  readonly #disabled = new Set<string>();
  /** Holds the callers of the previous step, as a forwarded request would carry them. */
  #earlier: (readonly [Trust, Principal])[] = [];

  constructor(region: Region, chance: Chance, counts: Record<string, number>) {
    this.region = region;
    this.#chance = chance;
    this.#counts = counts;
    this.#entrance = new JobEntrance(region.node.parts);
  }

  async begin(): Promise<void> {
    const { region } = this;
    await announceOn(region.node);
    for (const name of secrets) {
      await region.must("CreateSecret", { name, secretString: name, clientRequestToken: token(1) });
    }
    for (const principal of [...roles, ...Object.keys(owned)]) {
      await region.must("CreatePrincipal", { principal });
    }
    for (const [holder, prefix] of Object.entries(owned)) {
      await region.must("PutGrant", { holder, level: "own", prefix });
      this.#owners.set(prefix, await region.tokenOf(holder));
    }
    for (const platform of platforms) await this.#createProvider(platform);
  }

  async step(name: string): Promise<void> {
    const platform = this.#chance.pick(platforms);
    const provider = this.#providers.get(platform) ?? assert.fail();
    const trusts = Array.from({ length: 10 }, () => () => this.#trust(platform, provider, name));
    await this.#chance.pick([
      ...trusts,
      () => this.#revoke(),
      () => this.#revoke(),
      () => this.#toggleOpening(platform, provider),
      () => this.#toggleIssuer(platform, provider),
      () => this.#toggleSignOn(platform, provider),
      () => this.#recreateProvider(platform),
      () => this.#bind(platform, provider),
      () => this.#disable(),
      () => this.#tick(),
    ])();
    for (const [trust, caller] of this.#earlier) {
      if (this.#judge(trust).startsWith("yes")) continue;
      assert.deepEqual(await this.#readable(caller), [], `The ended trust ${trust.name} works.`);
    }
    this.#earlier = [];
    for (const job of jobs) await this.#compare(job);
  }

  #tick(): Promise<void> {
    this.region.node.clock.advance(100_000);
    return Promise.resolve();
  }

  async #createProvider(platform: string): Promise<void> {
    const isOpen = !this.#chance.once(6);
    const request = { ...describePlatform(platform), forOwners: isOpen };
    await this.region.must("PutIdentityProvider", request);
    this.#providers.set(platform, { issuer: platform, isOpen, hasSignOn: false, bindings: [] });
  }

  async #recreateProvider(platform: string): Promise<void> {
    await this.region.must("DeleteIdentityProvider", { provider: `provider/${platform}` });
    // The time of its creation distinguishes a provider from an earlier one of the same name.
    this.region.node.clock.advance(1);
    await this.#createProvider(platform);
  }

  async #toggleOpening(platform: string, provider: Provider): Promise<void> {
    const request = { provider: `provider/${platform}`, forOwners: !provider.isOpen };
    const call = { name: "PutIdentityProvider", request } as const;
    const { response } = await this.region.call(administrator, call);
    assert.equal(response === undefined, provider.hasSignOn, "Only single sign-on prevents it.");
    if (response !== undefined) provider.isOpen = request.forOwners;
  }

  async #toggleIssuer(platform: string, provider: Provider): Promise<void> {
    provider.issuer = provider.issuer === platform ? `${platform}-moved` : platform;
    const request = { ...describePlatform(provider.issuer), provider: `provider/${platform}` };
    await this.region.must("PutIdentityProvider", request);
  }

  async #toggleSignOn(platform: string, provider: Provider): Promise<void> {
    provider.hasSignOn = !provider.hasSignOn;
    if (provider.hasSignOn) provider.isOpen = false;
    const request = { provider: `provider/${platform}`, enabled: provider.hasSignOn };
    await this.region.must("SetSingleSignOn", request);
  }

  /** Each role is bound by another claim, so two bindings of one subject are tied. */
  async #bind(platform: string, provider: Provider): Promise<void> {
    const binding = { subject: this.#chance.pick(subjects), role: this.#chance.pick(roles) };
    const claims = [{ key: binding.role === roles[0] ? "sub" : "alias", value: binding.subject }];
    const request = { provider: `provider/${platform}`, principal: binding.role, claims };
    await this.region.must("BindIdentity", request);
    provider.bindings.push(binding);
  }

  async #disable(): Promise<void> {
    const principal = this.#chance.pick([...roles, ...[...this.#trusts].map(({ who }) => who)]);
    await this.region.must("UpdatePrincipal", { principal, disabled: true });
    this.#disabled.add(principal);
  }

  async #trust(platform: string, provider: Provider, fresh: string): Promise<void> {
    const chance = this.#chance;
    const [prefix, owner] = chance.pick([...this.#owners]);
    const inside = folders.filter((each) => each.startsWith(prefix));
    const folder = chance.pick(chance.once(5) ? folders : inside);
    const subject = chance.pick(subjects);
    // A name that is used again has the same user's name, and must not revive an earlier caller.
    const isFree = ![...this.#trusts].some((each) => each.name === "a" && each.folder === folder);
    const name = isFree ? "a" : fresh;
    const lifetimeSeconds = chance.once(4) ? 60 : undefined;
    const trusting = { kind: "trust", provider: platform, subject, lifetimeSeconds };
    const request = { prefix: folder, name, ...trusting };
    const outcome = await this.region.call(owner, { name: "CreateServiceToken", request });

    let verdict = "yes";
    if (this.#find({ platform, subject, folder })) verdict = "service_token_trust_exists";
    if (!provider.isOpen) verdict = "provider_not_for_owners";
    if (!inside.includes(folder)) verdict = "access_denied";
    this.#count(`create ${verdict}`);
    assert.equal(outcome.refusal?.code ?? "yes", verdict, JSON.stringify(request));
    if (outcome.response === undefined) return;
    const who = String((outcome.response["serviceToken"] as Fields)["principal"]);
    const until = this.region.node.clock.now() + (lifetimeSeconds ?? Infinity) * 1_000;
    const { issuer } = provider;
    this.#disabled.delete(who);
    this.#trusts.add({ platform, subject, folder, name, who, provider, issuer, until });
  }

  async #revoke(): Promise<void> {
    if (this.#trusts.size === 0) return;
    const trust = this.#chance.pick([...this.#trusts]);
    await this.region.must("RevokeServiceToken", { prefix: trust.folder, name: trust.name });
    this.#trusts.delete(trust);
  }

  #find({ platform, subject, folder }: Job): Trust | undefined {
    return [...this.#trusts].find(
      (each) => each.platform === platform && each.subject === subject && each.folder === folder,
    );
  }

  #findNearest(job: Job): Trust | undefined {
    const around = folders.filter((each) => job.folder?.startsWith(each));
    return around.flatMap((folder) => this.#find({ ...job, folder }) ?? []).at(-1);
  }

  #judge(trust: Trust): string {
    const { provider } = trust;
    if (!this.#trusts.has(trust)) return "no: revoked";
    if (provider !== this.#providers.get(trust.platform)) return "no: provider deleted";
    if (provider.hasSignOn) return "no: single sign-on";
    if (!provider.isOpen) return "no: closed";
    if (provider.issuer !== trust.issuer) return "no: another issuer";
    if (trust.until <= this.region.node.clock.now()) return "no: expired";
    return this.#disabled.has(trust.who) ? "no: disabled" : "yes";
  }

  /** Returns the verdict, and the principal as which the job acts. */
  #predict(job: Job, { bindings }: Provider): readonly [string, string | undefined] {
    const trust = this.#findNearest(job);
    const bound = bindings.filter(({ subject }) => subject === job.subject);
    const [role, other] = new Set(bound.map((each) => each.role));
    const prefix = trust !== undefined && this.#judge(trust) === "yes" ? "overruled by " : "";
    if (other !== undefined) return [`${prefix}tied bindings`, undefined];
    if (role !== undefined && this.#disabled.has(role)) {
      return [`${prefix}a disabled binding`, undefined];
    }
    if (role !== undefined) return [`${prefix}a binding`, role];
    if (trust === undefined) return ["no trust", undefined];
    const verdict = this.#judge(trust);
    return [verdict, verdict === "yes" ? trust.who : undefined];
  }

  async #compare(job: Job): Promise<void> {
    const provider = this.#providers.get(job.platform) ?? assert.fail();
    const [verdict, who] = this.#predict(job, provider);
    this.#count(`job ${verdict}`);
    const presented = { ...job, platform: provider.issuer, claims: { alias: job.subject } };
    const { caller } = await this.#entrance.enter(presented);
    const actual = caller?.arn.replace(/.*:/, "");
    assert.equal(actual, who, `The model says "${verdict}" to ${JSON.stringify(job)}`);
    const trust = this.#findNearest(job);
    if (caller === undefined || trust === undefined || verdict !== "yes") return;
    const inside = secrets.filter((each) => each.startsWith(trust.folder));
    assert.deepEqual(await this.#readable(caller), inside, `The reach of ${trust.name}`);
    if (trust.folder !== job.folder) this.#count("job yes: in a subfolder");
    this.#earlier.push([trust, caller]);
  }

  async #readable(caller: Principal): Promise<readonly string[]> {
    const action = "secretsmanager:GetSecretValue";
    const request = { checks: secrets.map((resource) => ({ action, resource })) };
    const { response } = await this.region.call(caller, { name: "CheckPermissions", request });
    const allowed = (response?.["allowed"] ?? []) as readonly boolean[];
    return secrets.filter((_, at) => allowed[at]);
  }

  #count(what: string): void {
    this.#counts[what] = (this.#counts[what] ?? 0) + 1;
  }
}
