// A real nginx in the foreground, with the `http` block that a test gives it.
import { spawnSync } from "node:child_process";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import type { Context } from "mocha";
import { requireProgram, startServer, type RunningServer } from "./private-server.ts";

export function nginxProgram(test: Context): string {
  return requireProgram(test, {
    places: ["/usr/sbin/nginx", "/opt/homebrew/bin/nginx"],
    install: "apt-get install nginx-light",
  });
}

/** The directive `http2` came with nginx 1.25.1. */
export function hasHttp2Directive(program: string): boolean {
  const { stderr } = spawnSync(program, ["-v"], { encoding: "utf8" });
  const version = stderr.replace(/^.*nginx\//, "");
  return version.localeCompare("1.25.1", "en", { numeric: true }) >= 0;
}

/** Only with a worker does it reload as in production. */
export function startNginx(
  program: string,
  folder: string,
  http: string,
  workers: "none" | "one" = "none",
): Promise<RunningServer> {
  const temporary = ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"]
    .map((kind) => `${kind}_temp_path ${join(folder, kind)};`)
    .join("\n");
  const file = join(folder, "nginx.conf");
  // As root, conda-forge's nginx would look for the group "nobody", which Debian lacks.
  const user = process.getuid?.() === 0 ? "user nobody nogroup;" : "";
  writeFileSync(
    file,
    `daemon off; master_process ${workers === "none" ? "off" : "on"}; pid ${join(folder, "nginx.pid")}; error_log stderr notice;
     ${user} events {}
     http { access_log off; ${temporary}\n${http} }`,
  );
  // It logs its version once its ports are open.
  return startServer(program, ["-e", "stderr", "-c", file], {
    ready: /nginx\/\d/,
    end: workers === "none" ? "SIGKILL" : "SIGTERM",
  });
}
