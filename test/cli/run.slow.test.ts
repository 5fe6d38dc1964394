// `holdfast run`, `inject` and `secret get --resolve` as real processes, against a real node.
import assert from "node:assert/strict";
import { execFileSync, spawnSync } from "node:child_process";
import { mkdirSync, readdirSync, readFileSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, describe, it } from "mocha";
import { Background, holdfast } from "./background.ts";
import { storeAll } from "../support/defined-environment.ts";
import { startDevNode, type DevNode } from "./dev-node.ts";
import { TerminalSession } from "./terminal-session.ts";

/** Waits without a child process, until its standard input closes. */
const idle = "while read -r line; do :; done";

describe("giving secrets to a program", () => {
  let node: DevNode;
  let arn: string;

  before(async () => {
    node = await startDevNode();
    const secrets = {
      "web/app": '{"USER":"alice","db-url":"pg://{{holdfast:db#password|url}}@h","PORT":5432}',
      "p/api-key": "key-123456",
      "p/TF_VAR_x": "kept",
      twin: '{"db_url":"other"}',
      loader: '{"NODE_PATH":"/x"}',
      nul: "hunter2\0",
      loop: "{{holdfast:loop}}",
    };
    writeFileSync(join(node.folder, "plain.env"), "A=1\n");
    for (const [name, secretString] of Object.entries(secrets)) {
      await node.client.createSecret({ name, secretString });
    }
    await storeAll(node.client, { "web/.environment": { uses: ["db"] } });
    ({ arn = "" } = await node.client.createSecret({
      name: "db",
      secretString: '{"password":"s3cret/pw"}',
    }));
  });

  after(() => node[Symbol.asyncDispose]());

  function start(words: readonly string[], environment: object = {}): Background {
    return new Background(words, { ...node.environment, ...environment }, node.folder);
  }

  function runLine(flags: string, script: string): string[] {
    return [...holdfast, "run", ...flags.split(" ").filter(Boolean), "--", "sh", "-c", script];
  }

  async function finished(words: readonly string[], environment: object = {}) {
    await using run = start(words, environment);
    const ending = await run.ending;
    return { ending, stdout: run.stdout, stderr: run.stderr };
  }

  /** A shell script in which `holdfast` is "$@". */
  function inShell(script: string): ReturnType<typeof finished> {
    return finished(["bash", "-c", script, "bash", ...holdfast]);
  }

  describe("holdfast run", () => {
    it("does not let Node.js print the environment of the program", async () => {
      const debugging = (NODE_DEBUG: string) =>
        finished(runLine("--env ONE=db#password", "echo started"), { NODE_DEBUG });

      const { stderr } = await debugging("app,child*");

      assert.doesNotMatch(stderr, /s3cret/);
      assert.match(stderr, /NODE_DEBUG.*child_process/);
      assert.equal((await debugging("app")).stdout, "started\n");
    });

    it("sets variables from every source, and removes Holdfast's credentials", async () => {
      writeFileSync(join(node.folder, "app.env"), `\ufeffFILE=${arn}:password::\r\nPLAIN=db\r\n`);
      const flags = `--no-mask --from web/app --from-prefix p/ --env ONE=db#password --env-file app.env`;

      const { stdout, stderr } = await finished(runLine(`${flags} --resolve-inherited`, "env"), {
        USER: "inherited",
        ECS: `${arn}:password::`,
        CFN: "<{{resolve:secretsmanager:db:SecretString:password}}>",
        WHOLE: arn,
        DB_SECRET_ARN: arn,
        COPY: `Bearer ${node.environment["HOLDFAST_TOKEN"] ?? ""}`,
      });

      const lines = stdout.split("\n");
      for (const line of [
        "USER=alice",
        "db_url=pg://s3cret%2Fpw@h",
        "PORT=5432",
        "API_KEY=key-123456",
        "TF_VAR_x=kept",
        "ONE=s3cret/pw",
        "FILE=s3cret/pw",
        "PLAIN=db",
        "ECS=s3cret/pw",
        "CFN=<s3cret/pw>",
        'WHOLE={"password":"s3cret/pw"}',
        `DB_SECRET_ARN=${arn}`,
      ]) {
        assert.ok(lines.includes(line), `${line} in:\n${stdout}${stderr}`);
      }
      assert.ok("AWS_SECRET_ACCESS_KEY" in node.environment);
      assert.doesNotMatch(stdout, /hft_|HOLDFAST_TOKEN|AWS_SECRET_ACCESS_KEY/);
    });

    for (const [flags, message] of [
      ["--env A=missing", /Cannot resolve missing: .*can't find[^]*--env takes a reference/],
      ["--from web/app --from twin", /Both web\/app#db-url and twin#db_url would set db_url/],
      ["--from loader", /would set NODE_PATH.*--env 'NODE_PATH=loader#NODE_PATH'/],
      ["--from nul", /Cannot set NUL from nul: the value is binary/],
      ["--from-prefix none/", /No secret with a value has the prefix/],
    ] as const) {
      it(`starts nothing with ${flags}`, async () => {
        const { ending, stdout, stderr } = await finished(runLine(flags, "echo started"));

        assert.deepEqual([ending, stdout], [1, ""]);
        assert.match(stderr, message);
        assert.doesNotMatch(stderr, /hunter2/);
      });
    }

    it("takes inherited references as its only source, if the flag is given", async () => {
      const [inherited, script] = [{ ECS: `${arn}:password::` }, "echo $ECS"];

      const unflagged = await finished(runLine("", script), inherited);
      const flagged = await finished(runLine("--no-mask --resolve-inherited", script), inherited);
      const without = await finished(runLine("--resolve-inherited", script));

      assert.deepEqual([unflagged.ending, flagged.stdout, without.ending], [2, "s3cret/pw\n", 2]);
      assert.match(unflagged.stderr, /in ECS, add --resolve-inherited/);
    });

    it("sets a loader variable that is named explicitly", async () => {
      const flags = "--from loader --env NODE_PATH=loader#NODE_PATH";

      assert.equal((await finished(runLine(flags, "echo $NODE_PATH"))).stdout, "/x\n");
    });

    it("lets a nested command act as the same principal, or as none", async () => {
      const { stdout, stderr } = await inShell(`export XDG_CONFIG_HOME=$PWD/nested
        "$@" access create user/staging > /dev/null
        "$@" access token create user/staging -o json | grep -o 'hft_[^"]*' > staging.token
        "$@" login --profile staging --token-file staging.token >&2; "$@" login --profile prod >&2
        "$@" profile use prod >&2
        who() { "$@" access whoami -o json | grep -om1 'user/[a-z]*' || echo nobody; }
        who "$@" run --env-file plain.env -- "$@"
        unset HOLDFAST_TOKEN HOLDFAST_ENDPOINT
        who "$@" run --env-file plain.env --token-file staging.token -- "$@"
        who "$@" run --env-file plain.env --profile staging -- "$@"
        HOLDFAST_PROFILE=staging who "$@" run --env-file plain.env -- "$@"
        who "$@" run --env-file plain.env -- "$@"
        who "$@" run --env-file plain.env --token-file staging.token -- "$@" --profile prod`);

      const expected = "nobody nobody user/staging user/staging user/admin user/admin";
      assert.equal(stdout.trim().replaceAll("\n", " "), expected, stderr);
      assert.match(stderr, /does not inherit the credentials/);
    });

    it("passes on no token of an env file or a descriptor, and says what it withholds", async () => {
      const { stdout, stderr } = await inShell(`printf 'HOLDFAST_TOKEN=x\\nA=1\\n' > own.env
        echo "$HOLDFAST_TOKEN" > own.token
        "$@" run --env-file own.env --token-file /dev/fd/3 -- sh -c 'echo $A; cat /dev/fd/3' 3< own.token`);

      assert.equal(stdout, "1\n");
      assert.match(stderr, /does not get HOLDFAST_TOKEN/);
    });

    it("reads variables from a pipe, or says that it cannot", async () => {
      const { stdout, stderr } = await inShell(`for flag in --env-file --from-file; do
        "$@" run --no-mask $flag <(echo 'A={{ holdfast:db#password }}') -- printenv A; echo $?; done`);

      assert.equal(stdout, "2\ns3cret/pw\n0\n");
      assert.match(stderr, /use --from-file/);
    });

    it("warns of a value that is nearly a JSON object", async () => {
      await node.client.createSecret({ name: "comma", secretString: '{"A":"1",}' });

      assert.match((await finished(runLine("--from comma", ":"))).stderr, /not valid JSON/);
    });

    it("gives the bytes of a binary key, never its wrapper", async () => {
      const secretString = '{"store":{"$base64":"/u0="},"alias":"a"}';
      await node.client.createSecret({ name: "jks", secretString });

      const { stdout, stderr } = await inShell(`
        "$@" run --from jks -- true
        "$@" run --from jks --env 'store={{holdfast:jks#store|base64}}' -- printenv store alias
        printf '{{holdfast:jks#store}}' | "$@" inject - | base64
        "$@" secret get jks --field store | base64
        "$@" secret get jks --field store --resolve | base64`);

      assert.equal(stdout, "/u0=\na\n/u0=\n/u0=\n/u0=\n");
      assert.match(stderr, /Cannot set store from jks#store: the value is binary/);
    });

    it("ends as the program does", async () => {
      const scripts = [
        "exit 42",
        "kill -KILL $$",
        "kill -PIPE $$",
        "kill -USR1 $$",
        "ulimit -c 0; kill -SEGV $$",
      ];
      const endings = [];
      for (const script of scripts) {
        endings.push((await finished(runLine("--env-file plain.env", script))).ending);
      }
      for (const program of ["no-such-program", node.folder]) {
        endings.push((await finished([...holdfast, "run", "--from", "db", "--", program])).ending);
      }

      assert.deepEqual(endings, [42, "SIGKILL", "SIGPIPE", "SIGUSR1", "SIGSEGV", 127, 126]);
    });

    it("with --watch, passes signals to the program's whole process group", async () => {
      const signals = ["SIGHUP", "SIGINT", "SIGQUIT", "SIGUSR1", "SIGUSR2"] as const;
      const traps = signals.map((signal) => `trap 'echo ${signal}' ${signal.slice(3)}`).join("; ");
      const inner = `${traps}; trap 'echo inner; exit 7' TERM; echo up; while :; do read -r x; done`;
      await using run = start(
        runLine("--watch --from db", `trap : HUP INT QUIT USR1 USR2 TERM; sh -c "$INNER"; exit $?`),
        { INNER: inner },
      );
      await run.prints(/up/);

      for (const signal of signals) {
        run.process.kill(signal);
        await run.prints(new RegExp(signal));
      }
      run.process.kill("SIGTERM");

      assert.equal(await run.ending, 7);
      assert.equal(run.stdout, `up\n${signals.join("\n")}\ninner\n`);
    });

    it("passes SIGTERM on as PID 1, and reports death by a signal as 128 + n", async function () {
      const unshare = [
        "unshare",
        "--user",
        "--map-root-user",
        "--pid",
        "--kill-child",
        "--mount-proc",
      ];
      if (spawnSync("unshare", [...unshare.slice(1), "true"]).status !== 0) {
        assert.equal(process.env["CI"], undefined, "CI must allow PID namespaces");
        console.warn("      PID namespaces are not available: skipped.");
        this.skip();
      }
      for (const [trap, code] of [
        ["trap 'exit 9' TERM", 9],
        ["echo $password; trap 'exit 0' TERM", 1],
        ["sleep 600 & trap 'exit 0' TERM", 0],
        [":", 143],
      ] as const) {
        await using run = start([
          ...unshare,
          ...runLine("--from db", `${trap}; echo parent $PPID; ${idle}`),
        ]);
        await run.prints(/parent 1\n/);

        process.kill(Number(execFileSync("ps", ["-o", "pid=", "--ppid", String(run.process.pid)])));

        assert.equal(await run.ending, code);
      }
    });

    it("masks both streams, also a value that is written in two parts", async () => {
      const script = `printf 'a s3c'; read -r x; echo ret/pw b; echo "$password" >&2`;
      await using run = start(runLine("--mask --from db", script));
      await run.prints(/^a $/);

      run.process.stdin.end("\n");

      assert.deepEqual([await run.ending, run.stdout, run.stderr], [0, "a ***** b\n", "*****\n"]);
    });

    it("behaves in pipelines as the program alone would", async () => {
      const { stdout, stderr } = await inShell(`
        "$@" run --from db -- sh -c 'echo 1; echo 2 >/dev/stderr; echo 3 >/dev/stdout; cat "$0"' <(echo 4) 2>&1 | cat
        "$@" run --from db -- yes | head -1; echo "\${PIPESTATUS[0]}"
        "$@" run --from db -- head -c 5000000 /dev/zero | wc -c`);

      assert.equal(stdout, "1\n2\n3\n4\ny\n141\n5000000\n", stderr);
    });

    it("does not wait for what the program leaves running", async () => {
      await using run = start(runLine("--from db", `exec 3<&0; (${idle}) <&3 & exit 5`));

      assert.equal(await run.ending, 5);
    });

    it("keeps the program's own failure if it has masked data", async () => {
      const flags = "--env URL=web/app#db-url --env ENCODED={{holdfast:db#password|base64}}";

      const { ending, stderr } = await finished(runLine(flags, "echo s3cret/pw; exit 4"));

      assert.equal(ending, 4);
      assert.match(stderr, /the value of URL, ENCODED in /);
    });

    it("leaves a terminal alone, and Ctrl-C arrives once", async () => {
      const program = `
        let count = 0;
        process.on("SIGINT", () => console.log("interrupt", ++count));
        // Pending signals arrive in any order, so it exits only after a second round trip.
        process.on("SIGUSR2", () => process.kill(process.ppid, "SIGHUP"));
        process.on("SIGHUP", () => process.exit(10 + count));
        // The wrapper is paused, so that a second SIGINT from it could not merge with the first.
        process.kill(process.ppid, "SIGSTOP");
        process.stdin.on("data", () => ["SIGCONT", "SIGUSR2"].map((s) => process.kill(process.ppid, s)));
        fs.openSync("/dev/tty");
        console.log([0, 1, 2].every(tty.isatty), process.env.password);`;
      const words = [...holdfast, "run", "--from", "db", "--", process.execPath, "-e", program];
      // With a further descriptor, the wrapper stays as the program's parent.
      const withParent = ["sh", "-c", 'exec "$@" 3</dev/null', "sh", ...words];
      await using terminal = new TerminalSession(withParent, node.environment);
      await terminal.shows(/true s3cret\/pw/);

      terminal.type("\x03");
      await terminal.shows(/interrupt 1/);
      terminal.type("\n");

      assert.equal(await terminal.exitCode, 11);
    });

    it("dies of Ctrl-C with the program", async () => {
      await using terminal = new TerminalSession(
        runLine("--from db", `echo up; ${idle}`),
        node.environment,
      );
      await terminal.shows(/up/);

      terminal.type("\x03");

      // Python reports signal 2 as -2.
      assert.equal(await terminal.exitCode, 254);
    });
  });

  describe("holdfast run --watch", () => {
    const put = (secretId: string, secretString: string): Promise<unknown> =>
      node.client.putSecretValue({ secretId, secretString });

    it("restarts for changes that matter, and outlasts a deleted secret", async () => {
      await node.client.createSecret({ name: "w/a", secretString: "{{holdfast:inner#k}}" });
      await node.client.createSecret({ name: "inner", secretString: '{"k":"1"}' });
      await storeAll(node.client, { "w/.environment": { uses: ["inner"] } });
      const script = `trap 'echo stop; exit' TERM; echo "A=$A B=$B"; ${idle}; exit 3`;
      await using run = start(runLine("--watch --poll-interval 3600 --from-prefix w/", script));
      await run.prints(/A=1/);

      await put("inner", '{"k":"1","unused":"x"}');
      await put("inner", '{"k":"2"}');
      await run.prints(/A=2/);
      await node.client.deleteSecret({ secretId: "inner" });
      await run.prints(/w\/a -> inner#k: .*keeps running/);
      await node.client.restoreSecret({ secretId: "inner" });
      await node.client.createSecret({ name: "w/b", secretString: "new" });
      await run.prints(/B=new/);
      run.process.stdin.end();

      assert.equal(await run.ending, 3);
      assert.equal(run.stdout, "A=1 B=\nstop\nA=2 B=\nstop\nA=2 B=new\n");
    });

    it("fails in the end if it has masked the data of an earlier start", async () => {
      await node.client.createSecret({ name: "early", secretString: "first-value" });
      await using run = start(runLine("--watch --from early", `echo "got $EARLY"; ${idle}`));
      await run.prints(/got \*{5}/);
      await put("early", "2");
      await run.prints(/got 2/);

      run.process.stdin.end();

      assert.equal(await run.ending, 1);
      assert.match(run.stderr, /the value of EARLY /);
    });

    it("on a terminal, kills a grandchild that ignores SIGTERM before it starts again", async () => {
      await node.client.createSecret({ name: "lock", secretString: "1" });
      const script = `flock -n lockfile sh -c 'trap "" TERM; echo "got $LOCK"; ${idle}'; echo failed`;
      const words = runLine("--watch --stop-timeout 1 --from lock", script);
      await using terminal = new TerminalSession(words, node.environment, node.folder);
      await terminal.shows(/got 1/);

      await put("lock", "2");

      await terminal.shows(/got 2/);
    });

    it("starts nothing more after SIGTERM during a restart", async () => {
      await node.client.createSecret({ name: "slow", secretString: "1" });
      const script = `n=0; trap 'n=$((n+1)); echo term; [ $n = 2 ] && exit' TERM; echo "got $SLOW"; while :; do read -r x; done`;
      await using run = start(runLine("--watch --from slow", script));
      await run.prints(/got 1/);
      await put("slow", "2");
      await run.prints(/term/);

      run.process.kill();

      assert.deepEqual([await run.ending, run.stdout], ["SIGTERM", "got 1\nterm\nterm\n"]);
    });
  });

  describe("holdfast inject", () => {
    it("replaces a file's content, or leaves it as it was", async () => {
      const folder = join(node.folder, "inject");
      mkdirSync(folder);
      const path = (name: string): string => join(folder, name);
      writeFileSync(path("good"), "url={{ holdfast:web/app#db-url }}\r\n");
      writeFileSync(path("bad"), "{{ holdfast:db#password }} {{ holdfast:db#nothing }}");
      writeFileSync(path("out"), "old", { mode: 0o400 });
      const inject = (source: string, out: string): ReturnType<typeof finished> =>
        finished([...holdfast, "inject", path(source), "--out", path(out)]);
      const before = statSync(path("out")).ino;

      const written = await inject("good", "out");
      assert.equal(written.ending, 0);
      assert.match((await inject("bad", "out")).stderr, /db#nothing: the value has no such key/);
      assert.match((await inject("good", "good")).stderr, /it is the template/);
      assert.match((await inject("good", "no/out")).stderr, /Cannot write .*ENOENT/);

      assert.equal(readFileSync(path("out"), "utf8"), "url=pg://s3cret%2Fpw@h\r\n");
      assert.equal(statSync(path("out")).mode & 0o777, 0o400);
      assert.notEqual(statSync(path("out")).ino, before);
      assert.deepEqual(readdirSync(folder).sort(), ["bad", "good", "out"]);
    });

    it("sets a mode, and appends to a log that is its standard output", async () => {
      const { stdout } = await inShell(`echo '{{holdfast:db#password}}' > m.tpl; echo before > m.log
        "$@" inject m.tpl --out m.out --mode 0640; "$@" inject m.tpl --out /dev/stdout >> m.log
        stat -c %a m.out; cat m.log`);

      assert.equal(stdout, "640\nbefore\ns3cret/pw\n");
    });

    it("warns of a template without references", async () => {
      const { stderr } = await inShell(`echo '{{ db#password }}' | "$@" inject -`);

      assert.match(stderr, /has no reference/);
    });

    it("reports a full disk in one line", async () => {
      const { ending, stderr } = await inShell(
        `echo '{{holdfast:db}}' | "$@" inject - > /dev/full`,
      );

      assert.equal(ending, 1);
      assert.match(stderr, /^Cannot write the output: ENOSPC.*\n$/);
    });

    it("writes a binary secret byte for byte", async () => {
      await node.client.createSecret({ name: "bin", secretBinary: Uint8Array.of(0, 255, 10) });

      await inShell(`printf '{{holdfast:bin}}' | "$@" inject - --out bin.out`);

      assert.deepEqual([...readFileSync(join(node.folder, "bin.out"))], [0, 255, 10]);
    });
  });

  describe("holdfast secret get --resolve", () => {
    const get = (line: string): ReturnType<typeof finished> =>
      finished([...holdfast, "secret", "get", ...line.split(" ")]);

    it("follows references, and nothing does without it", async () => {
      const resolved = JSON.parse((await get("web/app --resolve --output json")).stdout) as {
        SecretString: string;
      };

      assert.equal(
        resolved.SecretString,
        '{"USER":"alice","db-url":"pg://s3cret%2Fpw@h","PORT":5432}',
      );
      assert.equal((await get("web/app --resolve --field db-url")).stdout, "pg://s3cret%2Fpw@h");
      assert.match((await get("web/app --value-only")).stdout, /\{\{holdfast:db#password\|url\}\}/);
    });

    it("reports a cycle", async () => {
      const { ending, stderr } = await get("loop --resolve");

      assert.equal(ending, 1);
      assert.match(stderr, /^Cannot resolve loop -> loop: the references form a cycle\./);
    });
  });
});
