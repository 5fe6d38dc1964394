// Moto's server on loopback, with one secret that a test reads and edits as a person would.
import { spawn } from "node:child_process";
import { once } from "node:events";
import { delimiter, join } from "node:path";
import type { Context } from "mocha";
import { findFreePorts } from "../../../cluster/local/free-ports.ts";
import { requireProgram } from "../../support/private-server.ts";
import { until } from "../../support/waiting.ts";

const id = "AKIAOFTHETEST0000000";
// Moto forgets a moved label when a call names no stage, so these calls name one.
const VersionStage = "AWSCURRENT";

export async function startMoto(test: Context, region: string) {
  const folders = (process.env["PATH"] ?? "").split(delimiter);
  const program = requireProgram(test, {
    places: ["/opt/moto/bin", ...folders].map((each) => join(each, "moto_server")),
    install: "micromamba create -y -p /opt/moto -c conda-forge moto",
  });
  const [port] = await findFreePorts(1);
  const url = `http://127.0.0.1:${port}`;
  const env = { ...process.env, AWS_EC2_METADATA_DISABLED: "true" };
  const moto = spawn(program, ["-H", "127.0.0.1", "-p", String(port)], { stdio: "ignore", env });
  const exited = once(moto, "exit");
  const call = async (operation: string, fields: object = {}) => {
    const headers = {
      "content-type": "application/x-amz-json-1.1",
      "x-amz-target": `secretsmanager.${operation}`,
      // Moto reads the region and the service from this header, and checks no signature.
      authorization: `AWS4-HMAC-SHA256 Credential=${id}/20260101/${region}/secretsmanager/aws4_request, SignedHeaders=host, Signature=0`,
    };
    const body = JSON.stringify({ SecretId: "shop/prod", ...fields });
    const response = await fetch(url, { method: "POST", headers, body });
    return (await response.json()) as Record<string, string>;
  };
  const get = () => call("GetSecretValue", { VersionStage });
  const read = async () => (await get())["SecretString"] ?? "";
  const edit = async (SecretString: string) => {
    const RemoveFromVersionId = (await get())["VersionId"];
    const put = await call("PutSecretValue", { SecretString, VersionStages: ["EDIT"] });
    const move = { VersionStage, RemoveFromVersionId, MoveToVersionId: put["VersionId"] };
    await call("UpdateSecretVersionStage", move);
  };
  const stop = async (): Promise<void> => {
    moto.kill("SIGKILL");
    await exited;
  };
  try {
    await until("moto responds", async () => (await read().catch(() => null)) !== null);
  } catch (error) {
    await stop();
    throw error;
  }
  const credential = `${id} secret-of-the-test`;
  return { url, credential, call, read, edit, [Symbol.asyncDispose]: stop };
}
