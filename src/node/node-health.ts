// Connects the health checks to a running node.
import type { Freshness, NodeReport, NodeSettings } from "../contract/health/finding.ts";
import { coversName } from "../core/crypto/certificate-text.ts";
import { RegionHealth } from "../core/health/region-health.ts";
import { ownCertificate } from "./certificates/certificate-check.ts";
import { consoleUrlOf } from "./console-settings.ts";
import { checkKeyStorage } from "./key-storage.ts";
import { statusOf, type OpenedNode } from "./node-status.ts";

export function nodeHealth(node: OpenedNode): RegionHealth {
  return new RegionHealth({
    status: () => statusOf(node),
    checks: () => node.features.all("checks"),
    report: (freshness) => reportOf(node, freshness),
  });
}

async function reportOf(node: OpenedNode, freshness: Freshness): Promise<NodeReport> {
  const rechecks = freshness === "fresh" ? node.features.all("recheck") : [];
  const [nextStart] = await Promise.all([
    node.nextStart.report(freshness),
    ...rechecks.map((recheck) => recheck()),
  ]);
  return {
    ...settingsOf(node),
    consoleUrl: node.configuration.console.enabled ? consoleUrlOf(node.configuration) : "",
    nextStart,
    keyStorage: checkKeyStorage(node),
    certificates: node.certificates.chains(),
    serverCaProblem: node.certificates.serverCaProblem(),
    foreignAuditBytes: node.audit.files?.retention.foreignBytes,
    auditedSince: node.audit.files ? node.audit.files.retention.coveredSince : "off",
    isAuditWritable: node.audit.health()?.isWritable ?? true,
    auditFileLostAt: node.audit.health()?.lostFileAt,
    auditShipping: [],
    // Work that is no job, such as the watches, counts as failing for two minutes after an error.
    // A job reports its own state, which comes second so that it replaces that guess.
    troubledJobs: Object.fromEntries([
      ...node.listRecentFaults().map((name) => [name, "failing"] as const),
      ...node.jobs.map(({ status, trouble }) => [status.name, trouble] as const),
    ]),
    ...node.features.fields("report"),
  };
}

function settingsOf({ configuration, certificates }: OpenedNode): NodeSettings {
  const { backup, rotation, console: web } = configuration;
  const { requestsPerSecond, connections, quotas } = configuration.limits;
  const limits = Object.entries({ requestsPerSecond, connections, quotas }).flatMap(
    ([section, values]) =>
      Object.entries(values).map(([key, value]) => [`${section}.${key}`, value] as const),
  );
  const hostNames = configuration.hostNames.map((name) => name.toLowerCase());
  const certificate = ownCertificate(certificates.server);
  return {
    hostNames,
    certifiedNames: hostNames.filter((name) => coversName(certificate, name)),
    outboundHosts: (["functionHosts", "webhookHosts", "identityProviderHosts"] as const).flatMap(
      (list) =>
        (configuration.outbound?.[list] ?? rotation.functionHosts ?? ["*"]).map(
          (host) => `${host} in ${list}`,
        ),
    ),
    ssoProviders: web.enabled ? web.sso.map(({ provider }) => provider) : [],
    limits: Object.fromEntries(limits),
    hasBackups: backup !== undefined,
  };
}
