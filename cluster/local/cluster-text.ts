// Formats the output of the local cluster's commands. Does no I/O.
import Table from "cli-table3";
import type { FleetStatus, NodeStatus, RegionStatus } from "./control.ts";

/** Printed after a start: the nodes' addresses and three commands to try. */
export function welcomeText(status: FleetStatus, envFileOf: (region: string) => string): string {
  const regions = status.regions.map((region) => regionText(region, envFileOf(region.name)));
  const [first] = status.regions;
  return [...regions, ...(first === undefined ? [] : [tryText(envFileOf(first.name))])].join("\n");
}

function regionText({ name, nodes }: RegionStatus, envFile: string): string {
  const idWidth = Math.max(...nodes.map(({ id }) => id.length));
  const roleWidth = Math.max(...nodes.map(({ role }) => role.length));
  const lines = nodes.map(
    ({ id, role, grpc, https }) =>
      `    ${id.padEnd(idWidth)}  ${role.padEnd(roleWidth)}  gRPC ${grpc}   AWS ${https}`,
  );
  return [`  ${name}`, ...lines, `    environment: ${envFile}`, ""].join("\n");
}

function tryText(envFile: string): string {
  return [
    `Three things to try, after: source ${envFile}`,
    "",
    // Before 2.13 the AWS CLI does not read its endpoint from the environment.
    '  aws --endpoint-url "$AWS_ENDPOINT_URL_SECRETS_MANAGER" secretsmanager create-secret \\',
    "    --name first --secret-string 'it holds'",
    "  npx holdfast secret get first",
    "  npm run status",
    "",
  ].join("\n");
}

export function statusTable({ supervised, regions }: FleetStatus): string {
  const table = new Table({
    head: [
      "region",
      "node",
      "role",
      "pid",
      "term",
      "applied",
      "gRPC",
      "AWS and health",
      "restarts",
    ],
    style: { head: [], border: [] },
    chars: { mid: "", "left-mid": "", "mid-mid": "", "right-mid": "" },
  });
  for (const region of regions) {
    for (const node of region.nodes) table.push([region.name, ...cellsOf(node)]);
  }
  const nodes = regions.flatMap((region) => region.nodes);
  const notes = nodes.flatMap(noteOf);
  const orphans = nodes.filter(({ pid }) => pid !== null).length;
  if (!supervised && orphans === 0) {
    notes.push("The local cluster is stopped. Start it with npm start.");
  }
  if (!supervised && orphans > 0) {
    notes.push(
      `${orphans} nodes are running without a supervisor. Run npm start to supervise them.`,
    );
  }
  return [table.toString(), ...notes, ""].join("\n");
}

function cellsOf({ id, role, pid, health, grpc, https, restarts }: NodeStatus): string[] {
  return [
    id,
    health?.locked === true ? `${role}, sealed` : role,
    String(pid ?? "-"),
    String(health?.term ?? "-"),
    String(health?.applied ?? "-"),
    grpc,
    https,
    String(restarts),
  ];
}

/** Explains why a node is not running normally, and what to do about it. */
function noteOf({ id, role, lastExit, lastLogLine }: NodeStatus): readonly string[] {
  if (role === "removed") return [`${id} was removed from its region. Its ID cannot be reused.`];
  if (role === "new") return [`${id} has not joined its region yet: the region needs a leader.`];
  if (lastExit === null || (role !== "failed" && lastLogLine === null)) return [];
  const said = lastLogLine === null ? "" : ` Last log line: ${lastLogLine}`;
  const remedy =
    role === "failed"
      ? ` It will not be restarted. Fix the cause and run npm start -- --detach --node ${id}, or ` +
        `replace it: npm start -- --detach --replace-node ${id}`
      : "";
  return [`${id} exited with ${lastExit}.${said}${remedy}`];
}
