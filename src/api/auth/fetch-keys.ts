// The public keys of an issuer of tokens, fetched from where it tells them: one answer of a bounded
// size, in a bounded time, from that very address and no other.
import { request as askPlain } from "node:http";
import { request as askSecurely } from "node:https";
import type { IncomingMessage } from "node:http";

const answerWithinMs = 5_000;
const answerBytesMost = 256 * 1024;

/** Rejects when there is no answer, or another than the keys. `ca`: PEM, in place of the usual. */
export function fetchKeys(url: string, ca: string | undefined): Promise<string> {
  const ask = url.startsWith("https:") ? askSecurely : askPlain;
  return new Promise((resolve, reject) => {
    const asked = ask(url, {
      agent: false,
      headers: { accept: "application/json" },
      signal: AbortSignal.timeout(answerWithinMs),
      ...(ca === undefined ? {} : { ca }),
    });
    asked.on("error", reject);
    asked.on("response", (response) => {
      // What sends us elsewhere is no answer: nobody else speaks for the issuer.
      if (response.statusCode === 200) readText(response).then(resolve, reject);
      else asked.destroy(new Error(`It answered ${response.statusCode ?? 0}`));
    });
    asked.end();
  });
}

async function readText(response: IncomingMessage): Promise<string> {
  const chunks: Buffer[] = [];
  let length = 0;
  for await (const chunk of response as AsyncIterable<Buffer>) {
    length += chunk.length;
    if (length > answerBytesMost) throw new Error("Its answer is too long");
    chunks.push(chunk);
  }
  return Buffer.concat(chunks).toString("utf8");
}
