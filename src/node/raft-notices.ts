// What the log hears of a node's part in its Raft group.
import { LruCache } from "../base/lru-cache.ts";
import type { RaftNode } from "../consensus/runtime/raft-node.ts";
import type { Log } from "../observability/log.ts";
import type { RecoveryWindowsDeps } from "../services/upkeep/recovery-windows.ts";

type Notices = Pick<
  Parameters<typeof RaftNode.start>[0],
  | "onClockBehind"
  | "onClockSkew"
  | "onOtherSettings"
  | "onPeerRefused"
  | "onInternalError"
  | "onSpace"
  | "onHandshakeFailure"
>;

/** Peers reconnect ten times a second, so each cause is logged once a minute. */
const repeatAfterMs = 60_000;

export function raftNotices(log: Log): Notices {
  const loggedAt = new LruCache<string, number>(256);
  return {
    onHandshakeFailure: (reason) => {
      const now = performance.now();
      if (now - (loggedAt.get(reason) ?? -Infinity) < repeatAfterMs) return;
      loggedAt.set(reason, now);
      log.warn("A TLS handshake with a peer failed: check tls.peer on both nodes", { reason });
    },
    onClockBehind: (ms) => {
      log.warn("This node's clock is behind the region's time, which slows down until it is not", {
        reason: `a clock was fast, or this one is slow, by ${Math.round(ms / 1_000)} s`,
      });
    },
    onClockSkew: (member, skewMs) => {
      if (skewMs === undefined) {
        log.notice("A member's clock agrees with the region's again", {
          reason: `node "${member}"`,
        });
        return;
      }
      const skew = `${Math.round(Math.abs(skewMs) / 1_000)} s ${skewMs > 0 ? "ahead of" : "behind"}`;
      log.warn("Clock skew detected; the region follows the time that a majority has reached", {
        reason: `node "${member}" is ${skew} that time; check time synchronization on all members`,
      });
    },
    onOtherSettings: (node) => {
      log.warn("The nodes of this region have different limits: which hold depends on who leads", {
        reason: `node "${node}" is configured otherwise; give all of them the same "limits"`,
      });
    },
    onPeerRefused: (reason) => {
      log.warn("A peer was turned away", { reason });
    },
    onInternalError: (error) => {
      log.error("A request from a peer failed", { error });
    },
    onSpace: (space) => {
      if (space === "low") log.warn("This node is low on disk space: it takes nothing new");
      else log.notice("This node has disk space again");
    },
  };
}

export function recoveryWindowsOf({ regionClock }: RaftNode, log: Log): RecoveryWindowsDeps {
  return {
    isTimeConfirmed: () => regionClock.isConfirmed(),
    onTimeGap: (ms) => {
      log.warn("Time passed that no second clock confirms; purges wait that much longer", {
        reason: `${Math.round(ms / 1_000)} s of downtime, or a step of the clock`,
      });
    },
  };
}
