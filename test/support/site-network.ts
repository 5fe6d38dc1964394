// Three sites on loopback. Each port is behind a proxy, which delays bytes by the distance between
// its site and the caller's. It needs Linux, whose /proc shows which process calls.
import { once } from "node:events";
import { readdirSync, readFileSync, readlinkSync } from "node:fs";
import { createServer, type Server, type Socket } from "node:net";
import type { Address } from "../../src/base/host-and-port.ts";
import { fairWeather, Link, type Way } from "../nemesis/link-proxy.ts";
import { roundTripMs, type Distances } from "./site-distances.ts";

/** A caller that is no node is as near as site 0, but never falls silent. */
const outside = -1;
const nodes = [0, 1, 2];

export class SiteNetwork implements Disposable {
  /** The process of each node. Its children belong to it too. */
  pids: () => readonly (number | undefined)[] = () => [];
  readonly #servers: Server[] = [];
  /** Connections made across a cut. Their target never sees them. */
  readonly #attempts: Socket[] = [];
  readonly #links = [outside, ...nodes].flatMap((from) =>
    nodes.map((to) => ({ from, to, link: new Link(() => 0) })),
  );

  /** Puts node `first` at site 0, and the others at the following sites. */
  place(distances: Distances, first = 0): void {
    const siteOf = (node: number): number => (node === outside ? 0 : (node + 3 - first) % 3);
    for (const { from, to, link } of this.#links) {
      link.distanceMs = roundTripMs(distances, siteOf(from), siteOf(to)) / 2;
    }
  }

  /** Ends every connection, so that those made before `pids` was set are attributed again. */
  reset(): void {
    for (const { link } of this.#links) link.reset();
  }

  roundTripMs(one: number, other: number): number {
    return 2 * (this.#link(one, other)?.distanceMs ?? 0);
  }

  /** Nothing passes to or from this node. Without an argument, all are reachable again. */
  silence(node?: number): void {
    for (const socket of this.#attempts.splice(0)) socket.destroy();
    for (const { from, to, link } of this.#links) {
      const cut = new Set<Way>((from === node) === (to === node) ? [] : ["there", "back"]);
      link.weather = { ...fairWeather, cut };
    }
  }

  async expose(node: number, advertised: Address, bound: Address): Promise<void> {
    const server = createServer({ allowHalfOpen: true }, (socket) => {
      const name = callingSocket(socket);
      const from = this.pids().findIndex((pid) => descriptorsOf(pid).includes(name));
      const link = this.#link(from, node);
      if (link?.weather.cut.size === 0) link.carry(socket, bound);
      else this.#attempts.push(socket.on("error", () => undefined));
    });
    this.#servers.push(server);
    await once(server.listen(advertised), "listening");
  }

  [Symbol.dispose](): void {
    for (const server of this.#servers) server.close();
    this.silence();
    this.reset();
  }

  #link(one: number, other: number): Link | undefined {
    return this.#links.find(({ from, to }) => from === one && to === other)?.link;
  }
}

/** The other end of an accepted connection, as its process's descriptor names it. */
function callingSocket({ remoteAddress, remotePort, localAddress, localPort }: Socket): string {
  const hex = (host = "", port = 0): string =>
    `${Buffer.from(host.split(".").map(Number).reverse()).toString("hex")}:${port.toString(16).padStart(4, "0")}`;
  const ends = `${hex(remoteAddress, remotePort)} ${hex(localAddress, localPort)}`.toUpperCase();
  const find = () =>
    readFileSync("/proc/net/tcp", "utf8")
      .split("\n")
      .find((each) => each.includes(ends));
  // The listing can skip a line while other sockets close.
  const line = find() ?? find() ?? find();
  return `socket:[${line?.trim().split(/ +/)[9]}]`;
}

function descriptorsOf(pid: number | undefined): readonly string[] {
  const own = unlessGone(() => readdirSync(`/proc/${pid}/fd`)).flatMap((name) =>
    unlessGone(() => [readlinkSync(`/proc/${pid}/fd/${name}`)]),
  );
  const children = unlessGone(
    () => readFileSync(`/proc/${pid}/task/${pid}/children`, "utf8").match(/\d+/g) ?? [],
  );
  return [...own, ...children.map(Number).flatMap(descriptorsOf)];
}

function unlessGone(read: () => readonly string[]): readonly string[] {
  try {
    return read();
  } catch {
    return [];
  }
}
