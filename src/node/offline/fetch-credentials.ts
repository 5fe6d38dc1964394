// `holdfast cluster credentials`: the first user's admin.env and the CA of a region that
// `holdfast server auto` formed. The credentials are computed here; only the CA is fetched.
import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { renderEnvFile, shellWord } from "../../base/env-file.ts";
import { writeDurableFile } from "../../base/whole-file.ts";
import type { FetchCredentialsOrder } from "../../contract/local/offline-order.ts";
import { connectionVariables, credentialVariables } from "../config/admin-env.ts";
import { addressesAt } from "../config/node-directory.ts";
import { readClusterSecret, stateAt } from "../discovery/protocol.ts";
import { OfflineRefusal, type Report } from "./report.ts";

export async function fetchCredentials(order: FetchCredentialsOrder): Promise<Report> {
  const secret = readClusterSecret(order.clusterSecretFile);
  const addresses = addressesAt(order.member);
  const state = await stateAt(addresses.grpc, secret);
  if (state.kind === "unknown") {
    throw new OfflineRefusal(`Cannot get the region's CA: ${addresses.region} ${state.problem}`);
  }
  if (state.kind === "empty" || state.ca === undefined) {
    throw new OfflineRefusal(`${state.address} is not in a region yet: its log says why`);
  }
  const [caFile, envFile] = [join(order.directory, "ca.pem"), join(order.directory, "admin.env")];
  const variables = {
    ...credentialVariables(secret.firstCredentials(state.clusterId)),
    HOLDFAST_OTHER_REGIONS: "",
    ...connectionVariables(state.region, addresses, caFile),
  };
  mkdirSync(order.directory, { recursive: true, mode: 0o700 });
  writeDurableFile(caFile, state.ca, "everybody");
  writeDurableFile(envFile, renderEnvFile(variables), "owner");
  return {
    facts: [
      ["Region", "Region", state.region],
      ["ClusterId", "Cluster", state.clusterId],
      ["CaFile", "CA", caFile],
      ["EnvFile", "Credentials", envFile],
    ],
    text: `To act as the region's first user, who may do everything:\n  . ${shellWord(envFile)}`,
  };
}
