// Errors of membership changes, join tokens and backups.
import {
  accessDenied,
  alreadyExists,
  error,
  invalidState,
  limitExceeded,
  notFound,
} from "./error-row.ts";
import { quotedCommand } from "../commands/remedy.ts";

const joinTokenProblems = {
  unknown: "The join token is not known, or was used already. Create a new one.",
  expired: "The join token has expired. Create a new one.",
  used: "The join token was used already. Create a new one.",
  malformed_request: "The joining node sent a malformed request. Run the same release on both.",
  no_authority: "The region does not issue certificates. Join with a configuration file.",
  revoked:
    "The join token has ended, because its creator was signed out or lost the permission. Create a new one.",
  of_another_node: "The join token is for another node. Create one for this node's ID.",
  of_another_authority:
    "The join token belongs to a region whose CA is not the one in tls.peer.ca. Check the token and that file.",
};

export const clusterErrors = {
  unknown_node: error<{ node: string }>(
    notFound,
    ({ node }) => `The region has no member ${node}.`,
  ),
  node_id_used: error<{ node: string }>(
    alreadyExists,
    ({ node }) =>
      `The node ID ${node} belongs to a current or former member. IDs are never reused: give the node a new one.`,
  ),
  not_a_learner: error<{ node: string }>(
    invalidState,
    ({ node }) => `${node} is a voter already: only a learner can be promoted.`,
  ),
  not_a_voter: error<{ node: string }>(
    invalidState,
    ({ node }) => `${node} is not a voter, so it cannot become the leader. Promote it first.`,
  ),
  learner_behind: error<{ node: string; behind: number }>(
    invalidState,
    ({ node, behind }) =>
      `${node} has not caught up: it is ${behind} log entries behind, or has not responded recently. Retry when it has caught up.`,
  ),
  membership_changing: error(
    invalidState,
    "Another membership change is in progress. Nothing was changed; retry when it has finished.",
  ),
  quorum_at_risk: error<{ voters: number; active: number }>(invalidState, ({ voters, active }) => {
    const quorum = Math.floor(voters / 2) + 1;
    return active < quorum
      ? `Only ${active} of the ${voters} remaining voters respond, and a quorum is ${quorum}: ` +
          "the region would become unavailable. Bring the other voters back first."
      : `Only ${voters} ${voters === 1 ? "voter" : "voters"} would be left, and with fewer than three ` +
          "the region becomes unavailable when one fails. Add a voter first.";
  }),
  transfer_failed: error<{ node: string }>(
    ["ABORTED", "InvalidRequestException"],
    ({ node }) =>
      `The leadership transfer to ${node} timed out, and the leader is unchanged. Check that node, then retry.`,
  ),
  node_removed: error<{ node: string }>(
    invalidState,
    ({ node }) =>
      `${node} was removed from the region and cannot rejoin. Join it with a new node ID and an empty data directory.`,
  ),
  membership_change_impossible: error<{ reason: string }>(
    invalidState,
    ({ reason }) => `The membership cannot be changed: ${reason}.`,
  ),
  join_token_not_found: error<{ id: string }>(
    notFound,
    ({ id }) => `There is no unused token ${id}. ${quotedCommand("cluster tokens")} lists them.`,
  ),
  join_token_refused: error<{ reason: keyof typeof joinTokenProblems }>(
    accessDenied,
    ({ reason }) => joinTokenProblems[reason],
  ),
  too_many_join_tokens: error<{ limit: number }>(
    limitExceeded,
    ({ limit }) =>
      `You have reached the limit of ${limit} unused join tokens. Use them, or wait until they expire.`,
  ),

  ca_not_managed: error(
    invalidState,
    "The region does not issue its own peer certificates. Change their CA in tls.peer.ca on each node.",
  ),
  ca_rotation_out_of_order: error<{ step: string; phase: string; next: string }>(
    invalidState,
    ({ step, phase, next }) =>
      `Cannot ${step} a CA rotation in the phase "${phase}". The next step is ${quotedCommand("cluster rotate-ca", next)}.`,
  ),
  ca_rotation_unconfirmed: error<{ step: string; behind: string }>(
    invalidState,
    ({ step, behind }) => `Cannot ${step} the CA rotation yet. ${behind}`,
  ),

  cluster_on_hold: error(
    invalidState,
    "This cluster was restored or forced, and is on hold: it rotates nothing and contacts no other " +
      `region until an operator runs ${quotedCommand("cluster resume")}.`,
  ),
  backup_under_way: error(
    limitExceeded,
    "A backup is already in progress on this node. Wait for it to finish, or use another node.",
  ),
};
