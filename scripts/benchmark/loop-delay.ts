// Reads the event-loop delay of nodes from their metrics.
import { once } from "node:events";
import { request } from "node:https";
import { text } from "node:stream/consumers";
import type { Access } from "./orders.ts";

interface Member {
  /** A URL. */
  readonly https: string;
}

type Authority = Pick<Access, "ca">;

/** Each node's cumulative bucket counts at the previous scrape. */
const earlierCounts = new Map<string, readonly number[]>();

/**
 * The worst node's delay since the previous scrape, in milliseconds: the upper bound of the
 * histogram bucket that the quantile falls into.
 */
export async function worstLoopDelay(
  nodes: readonly Member[],
  authority: Authority,
  quantile: "0.999" | "1" = "0.999",
): Promise<number | undefined> {
  const delays = nodes.map(async ({ https }) => {
    const page = await metricsOf(https, authority);
    const buckets = [
      ...page.matchAll(/^holdfast_event_loop_lag_seconds_bucket\{le="(.+)"\} (\d+)/gm),
    ];
    if (buckets.length === 0) throw new Error("A node does not tell how late its event loop is.");
    const counts = buckets.map(([, , count]) => Number(count));
    const stored = earlierCounts.get(https) ?? [];
    // A node that was restarted counts from zero.
    const earlier = stored.every((count, at) => count <= (counts[at] ?? 0)) ? stored : [];
    earlierCounts.set(https, counts);
    const since = counts.map((count, at) => count - (earlier[at] ?? 0));
    const at = since.findIndex((count) => count >= Number(quantile) * (since.at(-1) ?? 0));
    return Number(buckets[at]?.[1]?.replace("+Inf", "Infinity")) * 1_000;
  });
  return delays.length === 0 ? undefined : Math.max(...(await Promise.all(delays)));
}

/** Resets the baseline, so that the next `worstLoopDelay` covers only the time from now on. */
export async function forgetLoopDelays(
  nodes: readonly Member[],
  authority: Authority,
): Promise<void> {
  await worstLoopDelay(nodes, authority);
}

async function metricsOf(node: string, { ca }: Authority): Promise<string> {
  const scrape = request(new URL("/metrics", node), { ca, agent: false }).end();
  const [response] = (await once(scrape, "response")) as [NodeJS.ReadableStream];
  return text(response);
}
