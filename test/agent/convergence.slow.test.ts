// The agent's templates and commands, as a real process: changes, crashes and reloads.
import assert from "node:assert/strict";
import { X509Certificate } from "node:crypto";
import { once } from "node:events";
import fs from "node:fs";
import { get } from "node:https";
import type { IncomingMessage } from "node:http";
import { join } from "node:path";
import type { TLSSocket } from "node:tls";
import { after, before, describe, it } from "mocha";
import { Background, holdfast } from "../cli/background.ts";
import { startDevNode, type DevNode } from "../cli/dev-node.ts";
import { nginxProgram, startNginx } from "../support/nginx-server.ts";
import { freePort } from "../support/private-server.ts";
import { loopbackCertificate } from "../support/test-certificates.ts";
import { RunningAgent } from "./running-agent.ts";
import { eventually } from "../support/waiting.ts";

describe("the agent's templates", () => {
  let node: DevNode;

  before(async () => {
    node = await startDevNode();
  });

  after(() => node[Symbol.asyncDispose]());

  /** The secrets NAME/cert and NAME/key, and a folder with a template for each. */
  function site(name: string) {
    const folder = join(node.folder, name);
    const path = (file: string): string => join(folder, file);
    const read = (file: string): string =>
      fs.existsSync(path(file)) ? fs.readFileSync(path(file), "utf8") : "";
    fs.mkdirSync(folder);
    for (const part of ["cert", "key"]) {
      fs.writeFileSync(path(`${part}.tpl`), `{{holdfast:${name}/${part}}}`);
    }
    return {
      folder,
      path,
      read,
      has: (file: string, text: string) =>
        eventually(
          () => read(file) === text,
          () => `${file}: ${read(file)}`,
        ),
      configure: (cert: string, key = cert): void => {
        const entries = Object.entries({ cert, key }).map(
          ([part, more]) =>
            `[[templates]]\nsource = "${part}.tpl"\ndestination = "${part}"\n${more}\n`,
        );
        fs.writeFileSync(
          path("agent.toml"),
          `enabled = false\nlog_to_file = false\n${entries.join("")}`,
        );
      },
      put: (cert: string, key = cert) =>
        node.client.changeSecrets({
          changes: Object.entries({ cert, key }).map(([part, secretString]) => {
            return { name: `${name}/${part}`, action: "put", versions: [{ secretString }] };
          }),
        }),
      start: () =>
        new Background(
          [...holdfast, "agent", "-c", path("agent.toml")],
          node.environment,
          node.folder,
        ),
    };
  }

  const record = 'command = "echo $(cat cert) $(cat key) >> seen"';

  it("keep nginx serving while its certificate changes under load", async function () {
    const program = nginxProgram(this);
    const { folder, path, read, configure, put, start } = site("nginx");
    const pairs = await Promise.all(Array.from({ length: 11 }, () => loopbackCertificate()));
    const port = await freePort();
    const nginx = `${program} -e stderr -c $PWD/nginx.conf`;
    configure(
      `command = "[ -f nginx.pid ] || exit 0; ${nginx} -t; echo $? >> checks; ${nginx} -s reload"`,
    );
    await put(pairs[0]?.cert ?? "", pairs[0]?.key);
    await using agent = start();
    await agent.prints(/Ran the template's command/);
    const block = `server { listen 127.0.0.1:${port} ssl; return 204;
      ssl_certificate ${path("cert")}; ssl_certificate_key ${path("key")}; }`;
    await using server = await startNginx(program, folder, block, "one");
    const served = new Set<string>();
    const load = new AbortController();
    const client = async (): Promise<void> => {
      while (!load.signal.aborted) {
        const request = get({ host: "127.0.0.1", port, agent: false, rejectUnauthorized: false });
        const [response] = (await once(request, "response")) as [IncomingMessage];
        served.add((response.socket as TLSSocket).getPeerCertificate().fingerprint256);
        response.resume();
      }
    };
    const clients = Promise.all([client(), client()]);

    try {
      for (const { cert, key } of pairs.slice(1)) {
        await put(cert, key);
        const { fingerprint256 } = new X509Certificate(cert);
        await Promise.race([
          clients,
          eventually(
            () => served.has(fingerprint256),
            () => server.said(),
          ),
        ]);
      }
    } finally {
      load.abort();
      await clients;
    }

    assert.equal(read("checks"), "0\n".repeat(10));
    assert.doesNotMatch(server.said(), /\[emerg\]/);
  });

  it("show no command half of a change, however fast changes come", async () => {
    const { read, configure, put, start } = site("fast");
    configure(record, record.replace("echo", ": another; echo"));
    await put("0");
    await using agent = start();
    await agent.prints(/Ran the/);

    for (let at = 1; at <= 40; at += 1) await put(String(at));
    await eventually(
      () => read("seen").endsWith("40 40\n40 40\n"),
      () => read("seen"),
    );

    assert.match(read("seen"), /^(?:(\d+) \1\n)+$/);
  });

  it("hold back the files of a command while one of them fails", async () => {
    const { read, has, configure, put, start } = site("held");
    configure(record);
    await put("1");
    await using agent = start();
    await has("seen", "1 1\n");

    await put("2", "{{holdfast:missing}}");
    await agent.prints(/another template with the same command has failed/);
    assert.equal(read("cert"), "1");
    await put("2");

    await has("seen", "1 1\n2 2\n");
  });

  it("leave the old files when one that is written in place does not fit", async () => {
    const { folder, path, read, configure, put } = site("full");
    configure(record);
    for (const part of ["cert", "key"]) {
      fs.writeFileSync(path(part), "old", { mode: 0o600 });
      fs.linkSync(path(part), path(`${part}.link`));
    }
    await put("new", "x".repeat(9_000));

    await using agent = new Background(
      ["prlimit", "--fsize=4096", ...holdfast, "agent", "-c", "agent.toml"],
      node.environment,
      folder,
    );
    await agent.prints(/EFBIG/);
    agent.process.kill();
    await agent.ending;

    assert.deepEqual(["cert", "key", "seen"].map(read), ["old", "old", ""]);
  });

  it("are not written to a file that everyone can read, unless they have a mode", async () => {
    const { path, read, has, configure, put, start } = site("open");
    configure("", 'mode = "0644"');
    for (const part of ["cert", "key"]) {
      fs.writeFileSync(path(part), "old");
      fs.chmodSync(path(part), 0o644);
    }
    await put("new");

    await using agent = start();
    await agent.prints(/users besides its owner can read it/);
    await has("key", "new");

    assert.equal(read("cert"), "old");
  });

  it("are rejected if two lead to one file", async () => {
    const { path, configure, start } = site("twice");
    configure("");
    fs.symlinkSync("cert", path("key"));

    await using agent = start();

    assert.equal(await agent.ending, 2);
    assert.match(agent.stderr, /one destination/);
  });

  it("converge after a kill at each step, and reload nothing for nothing", async () => {
    const { folder, path, read, has, configure, put, start } = site("killed");
    configure(record);
    // Ends the agent before its nth change to a file or start of a program.
    fs.writeFileSync(
      path("kill.cjs"),
      `let left = Number(process.env.STEP);
      for (const [module, names] of [["fs", "fsyncSync renameSync rmSync"], ["child_process", "spawn"]]) {
        for (const name of names.split(" ")) {
          const real = require(module)[name];
          require(module)[name] = (...args) => (left-- === 0 && process.kill(process.pid, 9), real(...args));
        }
      }
      require("module").syncBuiltinESMExports();`,
    );
    const words = [
      process.execPath,
      "-r",
      path("kill.cjs"),
      ...holdfast.slice(1),
      "agent",
      "-c",
      "agent.toml",
    ];
    let step = 0;
    for (let isKilled = true; isKilled; step += 1) {
      await put(String(step));
      await using first = new Background(
        words,
        { ...node.environment, STEP: String(step) },
        folder,
      );
      await eventually(() => first.process.signalCode !== null || first.stderr.includes("Ran the"));
      isKilled = first.process.signalCode !== null;
      if (isKilled) {
        await using second = start();
        await second.prints(/Ran the/);
      }
      assert.ok(read("seen").endsWith(`${step} ${step}\n`), read("seen"));
    }
    assert.ok(step > 10, `${step} steps`);
    assert.match(read("seen"), /^(?:(\d+) \1\n)+$/);
    assert.deepEqual(
      fs.readdirSync(folder).filter((name) => name.startsWith(".")),
      [],
    );

    fs.rmSync(path("seen"));
    configure(`${record}\nmode = "0640"`);
    await using last = start();
    await eventually(
      () => (fs.statSync(path("key")).mode & 0o777) === 0o640,
      () => last.stderr,
    );
    await put("last");
    await has("seen", "last last\n");
  });

  it("leave a mode that a command has set, and pass no identity to the command", async () => {
    const { path, has, configure, put, start } = site("chmod");
    fs.writeFileSync(
      path("reload"),
      '#!/bin/sh\nchmod 640 cert; echo "$(cat cert) $HOLDFAST_PROFILE$HOLDFAST_TOKEN" >> seen',
      { mode: 0o755 },
    );
    configure('command = ["./reload"]', "");
    await put("1");
    await using agent = start();
    await has("seen", "1 -\n");

    await put("1", "2");
    await has("key", "2");
    await put("3");

    await has("seen", "1 -\n3 -\n");
    assert.equal(agent.stderr.match(/Rendered a template/g)?.length, 5);
  });

  it("follow a new configuration after SIGHUP, and outlast a broken one", async () => {
    const { path, has, put } = site("reload");
    await put("1");
    await using agent = await RunningAgent.start(node.folder, node.environment);
    const reload = async (toml: string, message: RegExp): Promise<void> => {
      fs.writeFileSync(join(agent.folder, "agent.toml"), toml);
      agent.stderr = "";
      agent.process.kill("SIGHUP");
      await agent.prints(message);
    };
    const port = `http_port = ${agent.port}\n`;
    const template = `[[templates]]\nsource = "${path("cert.tpl")}"\ndestination = "${path("cert")}"\n`;

    await reload(port + template, /Reloaded/);
    await has("cert", "1");
    fs.writeFileSync(path("cert.tpl"), "new {{holdfast:reload/cert}}");
    await reload(`${port}path_prefix = "/v2/"\n${template}`, /Reloaded/);
    await has("cert", "new 1");
    await reload("[[templates", /invalid TOML.*keeping the previous/);
    await reload(`socket_path = "${path("no/socket")}"`, /Cannot listen.*keeping the previous/);
    await put("2");

    await has("cert", "new 2");
    assert.equal((await agent.get("/v2/reload/key")).status, 200);
  });
});
