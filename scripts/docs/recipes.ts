// The sections of the manual that quote a shipped file. Each recipe exists only as that file, which
// is also what the tests run.
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { packageFolder } from "../../src/base/package-folder.ts";
import { alertFile } from "./health.ts";
import type { Sections } from "./pages.ts";

/** `path` is relative to the project's root. */
export function readRecipe(path: string): string {
  return readFileSync(join(packageFolder(), path), "utf8");
}

function quote(path: string, language: string): () => string {
  return () => `\`\`\`${language}\n${readRecipe(path)}\`\`\``;
}

export const recipeSections: Sections = {
  alerts: quote(alertFile, "yaml"),
  "haproxy-sites": quote("cluster/proxies/haproxy-sites.cfg", "haproxy"),
  "haproxy-standby": quote("cluster/proxies/haproxy-standby.cfg", "haproxy"),
  "helm-values": quote("cluster/helm/values.yaml", "yaml"),
  nginx: quote("cluster/proxies/nginx.conf", "nginx"),
  "nginx-listen": quote("cluster/proxies/nginx-listen.conf", "nginx"),
  "nginx-listen-old": quote("cluster/proxies/nginx-listen-old.conf", "nginx"),
  "systemd-unit": quote("cluster/systemd/holdfast.service", "ini"),
};
