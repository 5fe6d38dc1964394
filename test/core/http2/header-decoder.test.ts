import { once } from "node:events";
import { connect } from "node:http2";
import { createServer, type AddressInfo } from "node:net";
import { describe, it } from "mocha";
import assert from "node:assert/strict";
import { FrameReader } from "../../../src/core/http2/frame-parser.ts";
import { headerBlock, HeaderDecoder, type Field } from "../../../src/core/http2/header-decoder.ts";

const decoder = () => new HeaderDecoder((fields) => fields);

describe("header blocks of HPACK", () => {
  it("are read as RFC 7541 C.4 has them, one after the other", () => {
    const { decode } = boundTo(decoder());

    const first = decode("828684418cf1e3c2e5f23a6ba0ab90f4ff");
    const second = decode("828684be5886a8eb10649cbf");
    const third = decode("828785bf408825a849e95ba97d7f8925a849e95bb8e8b4bf");

    const common = [
      [":method", "GET"],
      [":scheme", "http"],
      [":path", "/"],
      [":authority", "www.example.com"],
    ];
    assert.deepEqual(first, common);
    assert.deepEqual(second, [...common, ["cache-control", "no-cache"]]);
    assert.deepEqual(third, [
      [":method", "GET"],
      [":scheme", "https"],
      [":path", "/index.html"],
      [":authority", "www.example.com"],
      ["custom-key", "custom-value"],
    ]);
  });

  it("mean something else when the table has changed, though their bytes are the same", () => {
    const { decode } = boundTo(decoder());
    const newest = "be";

    decode("4001610162");
    assert.deepEqual(decode(newest), [["a", "b"]]);
    assert.deepEqual(decode(newest), [["a", "b"]]);
    decode("4001630164");

    assert.deepEqual(decode(newest), [["c", "d"]]);
  });

  it("are read as node:http2 writes them, with every character that it sends", async () => {
    const every = Array.from({ length: 256 }, (_, code) => String.fromCharCode(code))
      .filter((character) => /[ -~\x80-\xff]/.test(character))
      .join("");
    const texts = [every, ...Array.from({ length: 30 }, (_, length) => "aé~0\\".repeat(length))];

    const blocks = await blocksOfNode(texts);

    const { decode } = boundTo(decoder());
    const read = blocks.map(
      (block) => (decode(block) as readonly Field[]).find(([name]) => name === "extra")?.[1],
    );
    assert.deepEqual(read, texts);
  });

  it("are read as we write them, long ones too", () => {
    const fields: readonly Field[] = [0, 126, 127, 128, 254, 255, 20_000].map((length) => [
      "name",
      "x".repeat(length),
    ]);

    assert.deepEqual(decoder().decode(headerBlock(fields)), fields);
  });
});

function boundTo<Made>(heads: HeaderDecoder<Made>): { readonly decode: (hex: string) => Made } {
  return { decode: (hex) => heads.decode(Buffer.from(hex, "hex")) };
}

/** The blocks of one request for each text, in hex. */
async function blocksOfNode(texts: readonly string[]): Promise<readonly string[]> {
  const blocks: string[] = [];
  let tell: () => void = () => undefined;
  const listener = createServer((socket) => {
    const frames = new FrameReader((type, _flags, _stream, content) => {
      if (type !== 1) return;
      blocks.push(content.toString("hex"));
      if (blocks.length === texts.length) tell();
    });
    socket.on("error", () => undefined);
    socket.on("data", (bytes: Buffer) => {
      frames.read(bytes);
    });
    // Settings: node:http2 waits for them.
    socket.write(Buffer.of(0, 0, 0, 4, 0, 0, 0, 0, 0));
  });
  await once(listener.listen(0, "127.0.0.1"), "listening");
  const client = connect(`http://127.0.0.1:${(listener.address() as AddressInfo).port}`);
  client.on("error", () => undefined);
  const all = new Promise<void>((resolve) => {
    tell = resolve;
  });
  for (const extra of texts) client.request({ extra }).on("error", () => undefined);
  await all;
  client.destroy();
  listener.close();
  return blocks;
}
