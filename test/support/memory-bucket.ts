// As much of S3 as small backups and an audit archive need. It checks no signature.
import { once } from "node:events";
import { createServer, type Server } from "node:http";
import { buffer } from "node:stream/consumers";

/** `objects` has the content of each key. */
export async function serveBucket(objects: Map<string, Buffer>): Promise<Server> {
  const respond = (method: string | undefined, url: URL, body: Buffer) => {
    const key = decodeURIComponent(url.pathname).split("/").slice(2).join("/");
    if (url.searchParams.has("uploads")) return "<ListMultipartUploadsResult/>";
    if (key === "") return listObjects(objects, url.searchParams.get("prefix") ?? "");
    if (method === "PUT") objects.set(key, body);
    else if (method === "DELETE") objects.delete(key);
    else return objects.get(key);
    return "";
  };
  const server = createServer((request, response) => {
    const url = new URL(String(request.url), "http://127.0.0.1");
    buffer(request).then(
      (body) => {
        const content = respond(request.method, url, body);
        response.writeHead(content === undefined ? 404 : 200).end(content);
      },
      () => response.destroy(),
    );
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  return server;
}

function listObjects(objects: ReadonlyMap<string, Buffer>, prefix: string): string {
  const entries = [...objects]
    .filter(([key]) => key.startsWith(prefix))
    .map(([key, { length }]) => `<Contents><Key>${key}</Key><Size>${length}</Size></Contents>`);
  return `<ListBucketResult>${entries.join("")}</ListBucketResult>`;
}
