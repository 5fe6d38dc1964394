// A new seal on its way into the region's log. It is made on the node whose operator asked for it,
// for there the keys were shown, which travel nowhere; what travels to the leader is sealed.
import { textOf, utf8 } from "../../base/bytes.ts";
import type { Clock } from "../../base/clock.ts";
import type { Entropy } from "../../base/entropy.ts";
import { refuseCall, RefusedError } from "../../contract/errors/errors.ts";
import type {
  ForwardedAnswer,
  ForwardedRequest,
  RaftGroup,
  WaitOptions,
} from "../../consensus/raft-group.ts";
import type { Command } from "../../machine/command.ts";
import type { KeysCommand } from "../../machine/keyring-commands.ts";
import { decodeEnvelope, encodeEnvelope } from "../../storage/codecs/command-codec.ts";

export interface ProposalParts {
  readonly group: RaftGroup;
  readonly clock: Clock;
  readonly entropy: Pick<Entropy, "uuid">;
}

const operation = "ProposeSeal";
const proposalMs = 10_000;

/**
 * Resolves with the id of the seal that stands then, here too; nothing when a region without keys
 * was to get another seal. Throws `RefusedError`.
 */
export async function proposeSeal(
  { group, clock, entropy }: ProposalParts,
  command: KeysCommand,
): Promise<string | undefined> {
  const options = { deadlineMs: clock.monotonicMs() + proposalMs };
  if (group.leadership().kind === "leader") return standingAfter(group, command, options);
  const answer = await group.forward({
    ...options,
    operation,
    body: encodeEnvelope({ at: clock.now(), command }),
    principal: new Uint8Array(),
    requestId: entropy.uuid(),
  });
  if (!answer.ok) throw new RefusedError(answer.refusal);
  await group.readBarrier(options);
  return textOf(answer.body);
}

/** Whether it is for `answerSealProposal`, which a leader without keys can answer too. */
export function isSealProposal(request: Pick<ForwardedRequest, "operation">): boolean {
  return request.operation === operation;
}

/** On the leader. Only a node of the region can hand it such a request. */
export async function answerSealProposal(
  group: RaftGroup,
  { body, deadlineMs }: ForwardedRequest,
): Promise<ForwardedAnswer> {
  const { command } = decodeEnvelope(body);
  try {
    if (!isOfSeal(command)) throw refuseCall("unknown_operation", {});
    const standing = await standingAfter(group, command, { deadlineMs });
    return { ok: true, body: utf8(standing ?? "") };
  } catch (error) {
    if (error instanceof RefusedError) return { ok: false, refusal: error.refusal };
    throw error;
  }
}

function isOfSeal(command: Command): command is KeysCommand {
  return command.kind === "initialize_keys" || command.kind === "replace_seal";
}

async function standingAfter(
  group: RaftGroup,
  command: KeysCommand,
  options: WaitOptions,
): Promise<string | undefined> {
  if (command.kind === "initialize_keys") {
    const outcome = await group.propose(command, options);
    return outcome.ok ? outcome.reply.keyring.sealId : undefined;
  }
  const outcome = await group.propose(command, options);
  return outcome.ok ? outcome.reply.sealId : undefined;
}
