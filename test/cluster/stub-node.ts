// Stands for the node program where only its process matters: it serves the two health paths and
// the Cluster service from a real configuration file, and ends as it is told. The first node of a
// region leads it, and every node that is started is a member. It imports nothing of the server,
// which would take four times as long to load.
//
//   <dataDir>/exit-at-start   holds the exit code it ends with before it listens
//   <dataDir>/not-ready       exists: /readyz answers 503
//   <dataDir>/stranger        exists: its region does not count it among its members
//   POST /exit?code=N         it ends with N
import { existsSync, readFileSync, readdirSync } from "node:fs";
import { createServer } from "node:https";
import { dirname, join } from "node:path";
import { parseArgs } from "node:util";
import { Server, ServerCredentials, type handleUnaryCall } from "@grpc/grpc-js";
import { oldestFeatureLevel } from "../../src/contract/feature-levels.ts";
import { publicService } from "../../src/contract/public-services.ts";
import { readNodeConfig } from "../../cluster/local/node-config.ts";

const { values } = parseArgs({ options: { config: { type: "string" } } });
const { dataDir, listen, nodeId, region, tls } = readNodeConfig(values.config ?? "");

const exitAtStart = join(dataDir, "exit-at-start");
if (existsSync(exitAtStart)) {
  console.error(JSON.stringify({ msg: "cannot start", err: { message: "told not to" } }));
  process.exit(Number(readFileSync(exitAtStart, "utf8")));
}

const leader = `${region}-n1`;
const health = {
  nodeId,
  region,
  role: nodeId === leader ? "leader" : "follower",
  term: 1,
  leader,
  locked: false,
  applied: 7,
  standing: "voter",
  threads: process.env["UV_THREADPOOL_SIZE"],
  environment: Object.keys(process.env).sort(),
};

const identity = { cert: readFileSync(tls.server.cert), key: readFileSync(tls.server.key) };
const server = createServer(identity, (request, response) => {
  const url = new URL(request.url ?? "/", "https://stub");
  if (url.pathname === "/exit") process.exit(Number(url.searchParams.get("code")));
  const isReady = !existsSync(join(dataDir, "not-ready"));
  response.statusCode = url.pathname === "/readyz" && !isReady ? 503 : 200;
  response.end(JSON.stringify(health));
});
process.on("SIGTERM", () => process.exit(0));

const answers: Readonly<Record<string, () => object>> = {
  Status: () => ({ releaseFeatureLevel: oldestFeatureLevel }),
  InviteMember: () => ({ token: `ticket of ${nodeId}`, through: [listen.peer] }),
  ListMembers: () => ({ leader, members: members().map((id) => ({ nodeId: id })) }),
};
const grpc = new Server();
for (const service of (["Cluster", "Regions", "Access"] as const).map(publicService)) {
  const handlerOf =
    (method: string): handleUnaryCall<object, object> =>
    (_call, respond) => {
      respond(null, answers[method]?.() ?? {});
    };
  const methods = Object.keys(service);
  grpc.addService(service, Object.fromEntries(methods.map((name) => [name, handlerOf(name)])));
}
const keys = [{ cert_chain: identity.cert, private_key: identity.key }];
grpc.bindAsync(listen.grpc, ServerCredentials.createSsl(null, keys), (error) => {
  if (error !== null) throw error;
  const { hostname, port } = new URL(`https://${listen.https}`);
  server.listen(Number(port), hostname);
});

function members(): readonly string[] {
  const folder = dirname(dirname(dataDir));
  return readdirSync(folder, { withFileTypes: true })
    .filter((entry) => entry.isDirectory())
    .map(({ name }) => name)
    .filter((name) => !existsSync(join(folder, name, "data", "stranger")));
}
