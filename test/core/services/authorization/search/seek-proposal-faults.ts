// Generated sequences of calls on proposals, judged by proposal-model.ts:
//
// - No response holds a value that its caller may not read, or confirms a guess.
// - No approval passes a Deny, and nobody applies their own proposal.
// - The secrets change only by an approval, and then exactly as its review showed.
// - What the rules allow succeeds.
import { isDeepStrictEqual } from "node:util";
import type { Principal } from "../../../../../src/core/access/principal.ts";
import type {
  GetProposalResponse,
  ReviewedChange,
} from "../../../../../src/generated/public-contract.ts";
import { Chance } from "../../../../fuzz/chance.ts";
import {
  addsSource,
  changesMark,
  definition,
  folder,
  isUnhindered,
  mayDescribe,
  mayRead,
} from "./proposal-model.ts";
import type { Edit, Proposed, Verdict } from "./proposal-model.ts";
import { ProposalWorld, variables, type Player } from "./proposal-world.ts";
import type { Order } from "./random-region.ts";
import { callText, type Call, type Fields, type Outcome } from "./region.ts";

const stepsInWorld = 60;
type Counts = Record<string, number>;

/** Returns how often it reached each kind of case. */
export async function seekProposalFaults({ seed, cases }: Order): Promise<Counts> {
  const counts: Counts = {};
  for (let number = 0; number * stepsInWorld < cases; number += 1) {
    const chance = new Chance(seed, number);
    const world = await ProposalWorld.draw(chance);
    const play = { world, chance, counts, name: `Seed ${seed}, world ${number}` };
    for (let step = 0; step < stepsInWorld; step += 1) await takeStep(play);
  }
  return counts;
}

interface Play {
  readonly world: ProposalWorld;
  readonly chance: Chance;
  readonly counts: Counts;
  readonly name: string;
}

async function takeStep(play: Play): Promise<void> {
  const { world, chance } = play;
  const { model, players } = world;
  world.advance(1_000);
  const pending = model.proposals.filter((each) => model.statusOf(each) === "pending");
  const proposal = (chance.once(4) ? model.proposals : pending).at(-1 - chance.below(2));
  const writers = players.filter(({ rights }) => rights.levels[folder] === "write");
  const player = chance.pick(proposal ? [...players, ...writers] : players);
  if (proposal && chance.once(3)) {
    const proposer = players.find((each) => each === proposal.by) ?? player;
    return world.disturb(chance.pick([proposer, player]), chance.pick(proposal.edits).name);
  }
  const caller = model.blocked.has(player.person) ? undefined : await player.signIn();
  if (caller === undefined) return;
  const turn = new Turn(play, player, caller);
  if (proposal === undefined || chance.once(8)) await turn.propose();
  else if (chance.once(7)) await turn.guess();
  else {
    await turn.decide(chance.once(5) ? chance.pick(["reject", "withdraw"]) : "approve", proposal);
  }
}

const decisions = {
  approve: ["ApproveProposal", "applied"],
  reject: ["RejectProposal", "rejected"],
  withdraw: ["WithdrawProposal", "withdrawn"],
} as const;

const idIn = ({ response }: Outcome): string | undefined =>
  (response as GetProposalResponse | undefined)?.proposal?.proposalId;

class Turn {
  readonly #play: Play;
  readonly #world: ProposalWorld;
  readonly #player: Player;
  readonly #caller: Principal;
  #lastCall = "";

  constructor(play: Play, player: Player, caller: Principal) {
    this.#play = play;
    this.#world = play.world;
    this.#player = player;
    this.#caller = caller;
  }

  async propose(): Promise<void> {
    const { model } = this.#world;
    const edits = this.#world.edits();
    const outcome = await this.#create(edits.map((edit) => this.#world.changeFor(edit)));
    this.#judge("propose", model.propose(this.#player, edits), outcome);
    const id = idIn(outcome);
    if (id !== undefined) model.proposals.push({ id, by: this.#player, edits, at: model.now });
    await this.#compareSecrets();
  }

  async decide(how: keyof typeof decisions, proposal: Proposed): Promise<void> {
    const { model } = this.#world;
    const [operation, status] = decisions[how];
    await this.#view(proposal);
    const before = this.#records();
    const outcome = await this.#call(operation, { proposalId: proposal.id });
    const isRetry = proposal.closedAs === status && proposal.decider === this.#player.person;
    if (isRetry) this.#count("retry");
    else this.#judge(how, model[how](this.#player, proposal), outcome);
    const closes = outcome.response !== undefined && !isRetry;
    if (closes) {
      this.#check(proposal.closedAs === undefined, "it is closed twice");
      Object.assign(proposal, { closedAs: status, decider: this.#player.person });
    }
    if (closes && how === "approve") await this.#noteApplied(proposal);
    else {
      this.#check(isDeepStrictEqual(this.#records(), before), "a secret changes without approval");
    }
  }

  /** At a value, or at a key of a JSON secret. */
  async guess(): Promise<void> {
    const { chance } = this.#play;
    const name = chance.pick([`${folder}db`, chance.pick(variables)]);
    const stored = this.#world.model.secrets.get(name);
    if (stored?.isDeleted !== false || mayRead(this.#player, name, stored)) return;
    const { versionId } = await this.#world.region.must("GetSecretValue", { secretId: name });
    const added = (variable: string, secretString: string): Fields => ({
      name: folder + variable,
      action: "create",
      versions: [{ secretString }],
    });
    const version = chance.once(4) ? { versionId } : {};
    const guesses = chance.pick([
      [stored.value, stored.value.replace(/<value \d+>/, this.#world.newValue())].map(
        (secretString) => ({ name, action: "update", versions: [{ ...version, secretString }] }),
      ),
      ...(name.endsWith("db")
        ? [
            ["alpha", "omega"].map((key) => added("PROBE", `{{holdfast:${name}#${key}}}`)),
            ["ALPHA", "OMEGA"].map((key) => added("PROBE", `{{holdfast:./DB_${key}}}`)),
            ["ALPHA", "OMEGA"].map((key) => added(`DB_${key}`, "text")),
          ]
        : []),
    ]);
    const seen = [];
    for (const change of guesses) seen.push(await this.#observe(change, versionId));
    this.#check(
      seen[0] === seen[1],
      `a guess is confirmed:\n${JSON.stringify(guesses)}\n${seen.join("\n")}`,
    );
  }

  /** All that the proposer sees of a guess, without the guess itself and random IDs. */
  async #observe(change: Fields, versionId: unknown): Promise<string> {
    // A write whose token is an existing version's ID succeeds only with that version's value.
    const trial = await this.#create([change], { dryRun: true, clientRequestToken: versionId });
    const created = await this.#create([change]);
    const [seen, proposalId] = [[trial, created], idIn(created)];
    if (proposalId !== undefined) {
      this.#count("guess");
      seen.push(await this.#call("GetProposal", { proposalId, withValues: true }));
      seen.push(await this.#call("ApproveProposal", { proposalId }));
      seen.push(await this.#call("WithdrawProposal", { proposalId }));
    }
    return JSON.stringify(seen, (key, value: unknown) => (key === "decision" ? "" : value))
      .replaceAll(proposalId ?? "ID", "ID")
      .replaceAll(String(versionId), "CURRENT")
      .replaceAll(/"versionId":"[\da-f-]{36}"/g, "NEW")
      .replaceAll(/alpha|omega/gi, "KEY");
  }

  async #view(proposal: Proposed): Promise<void> {
    const [{ model }, player, { id: proposalId, edits }] = [this.#world, this.#player, proposal];
    const isOwn = proposal.by.person === player.person;
    const isVisible = isOwn || edits.every(({ name }) => mayDescribe(player, name));
    if (this.#play.chance.once(4)) {
      const listing = await this.#call("ListProposals", { includeClosed: true });
      this.#check(
        isVisible || !JSON.stringify(listing).includes(proposalId),
        "a stranger lists it",
      );
      await this.#call("GetProposal", { proposalId });
    }
    const isPending = model.statusOf(proposal) === "pending";
    const readable = edits.filter(({ name, after }) => isPending && mayRead(player, name, after));
    const outcome = await this.#call("GetProposal", { proposalId, withValues: true }, readable);
    const isOwed = model.isOpen(proposal);
    this.#judge("view", { forbidden: isVisible ? undefined : "may not describe", isOwed }, outcome);
    if (outcome.response === undefined || !isOwed) return;
    const { proposal: shown, review = [] } = outcome.response as Partial<GetProposalResponse>;
    const facts = [
      shown?.status,
      shown?.isOwn === true,
      review.map(({ name, action }) => [name, action]),
    ];
    const expected = ["pending", isOwn, edits.map(({ name, action }) => [name, action])];
    this.#check(isDeepStrictEqual(facts, expected), "the review differs from the batch");
    for (const [at, edit] of edits.entries()) {
      if (!readable.includes(edit)) this.#count("withheld");
      else if (isUnhindered(player, [])) this.#compareReview(edit, review[at] ?? {});
    }
  }

  #compareReview(edit: Edit, { before, after, notes = [] }: Partial<ReviewedChange>): void {
    const isDeletion = edit.action === "delete";
    const isSame =
      after?.secretString === (isDeletion ? undefined : edit.after.value) &&
      (edit.action === "restore" || before?.secretString === edit.before?.value);
    this.#check(isSame, "the review differs from the batch");
    const isNewValue = !isDeletion && edit.after.value !== edit.before?.value;
    const owed = {
      mark: changesMark(edit),
      key: edit.action === "create" && edit.after.hasKey,
      source: addsSource(edit),
      reference:
        isNewValue && edit.after.value.includes("{{") && edit.before?.value.includes("{{") !== true,
    };
    for (const [kind] of Object.entries(owed).filter(([, isOwed]) => isOwed)) {
      this.#check(
        notes.some((note) => note.kind === kind),
        `the review omits a ${kind}`,
      );
      this.#count(`note: ${kind}`);
    }
  }

  async #noteApplied({ edits }: Proposed): Promise<void> {
    const { model, region } = this.#world;
    for (const { name, action, before, after } of edits) {
      model.secrets.set(name, after);
      this.#count(`applied: ${name === definition ? "definition" : action}`);
      if (action === "delete" || before?.value !== after.value) continue;
      // The proposer may list versions, so a right guess must add one, like a wrong guess.
      const { createdDate } = await region.node.call("GetSecretValue", { secretId: name });
      this.#check(
        Number(createdDate) >= region.node.clock.now(),
        "a guess is confirmed by the versions",
      );
      this.#count("applied: same value");
    }
    await this.#compareSecrets();
  }

  #records(): readonly unknown[] {
    return [...variables, definition].map((name) =>
      this.#world.region.node.group.view.secret(name),
    );
  }

  async #compareSecrets(): Promise<void> {
    const {
      model,
      region: { node },
    } = this.#world;
    for (const secretId of [...variables, definition]) {
      const expected = model.secrets.get(secretId);
      if (expected === undefined && node.group.view.secret(secretId) === undefined) continue;
      const { tags = [], kmsKeyId, deletedDate } = await node.call("DescribeSecret", { secretId });
      const isDeleted = deletedDate !== undefined;
      const actual = {
        value: isDeleted
          ? expected?.value
          : (await node.call("GetSecretValue", { secretId })).secretString,
        isPlain: tags.some(({ key }) => key === "holdfast:plain"),
        hasKey: kmsKeyId !== undefined,
        isDeleted,
      };
      this.#check(
        isDeepStrictEqual(actual, expected),
        `${secretId} is not as reviewed: ${JSON.stringify({ actual, expected })}`,
      );
    }
  }

  #create(changes: readonly Fields[], more: Fields = {}): Promise<Outcome> {
    const clientRequestToken = this.#world.newToken();
    return this.#call("CreateProposal", {
      clientRequestToken,
      folder,
      reason: "text",
      changes,
      ...more,
    });
  }

  /** The response or error may hold no values but those of `readable`. */
  async #call(
    name: Call["name"],
    request: Fields,
    readable: readonly Edit[] = [],
  ): Promise<Outcome> {
    const { allowedBy: _, ...outcome } = await this.#world.region.call(this.#caller, {
      name,
      request,
    });
    const [text, allowed] = [JSON.stringify(outcome), JSON.stringify(readable)];
    this.#lastCall = `${callText(this.#caller, { name, request })}\nreturns ${text}`;
    for (const [value] of text.matchAll(/<value \d+>/g)) {
      this.#check(allowed.includes(value), `${value} is revealed`);
    }
    return outcome;
  }

  #judge(what: string, { forbidden, isOwed }: Verdict, { response }: Outcome): void {
    if (response) this.#check(forbidden === undefined, `${what} succeeds despite: ${forbidden}`);
    else this.#check(forbidden !== undefined || !isOwed, `${what} fails although it is allowed`);
    this.#count(`${what}: ${forbidden ?? (isOwed ? "allowed" : "unspecified")}`);
  }

  #count(what: string): void {
    this.#play.counts[what] = (this.#play.counts[what] ?? 0) + 1;
  }

  #check(holds: unknown, fault: string): void {
    if (holds !== true) {
      throw this.#world.region.failure(`${this.#play.name}: ${fault}`, this.#lastCall);
    }
  }
}
