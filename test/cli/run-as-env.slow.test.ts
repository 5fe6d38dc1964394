// `holdfast run` beside `env`: one shell starts a probe under each, and their reports are compared.
import assert from "node:assert/strict";
import { existsSync, mkdtempSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, describe, it } from "mocha";
import { requireCondaProgram } from "../support/private-server.ts";
import { Background } from "./background.ts";
import { startDevNode, type DevNode } from "./dev-node.ts";
import { holdfastProgram } from "./run-holdfast.ts";
import { TerminalSession } from "./terminal-session.ts";
import { eventually } from "../support/waiting.ts";

/** Perl changes less of what it inherits than a shell, Python or Node.js does. */
const probe = String.raw`
  sub slurp { open my $in, "<", "/proc/self/$_[0]" or return ""; local $/; <$in> }
  opendir my $all, "/proc/self/fd";
  my @open = grep { /^\d+$/ && $_ != fileno $all } readdir $all;
  closedir $all;
  my @stat = split / /, slurp("stat");
  my @lines = (
    map("argument $_", @ARGV[1 .. $#ARGV]),
    map("variable $_", split /\0/, slurp("environ")),
    map("descriptor $_ " . readlink("/proc/self/fd/$_") . " " .
      (oct((slurp("fdinfo/$_") =~ /flags:\s*(\d+)/)[0]) & 07777), @open),
    grep(/^(Umask|Uid|Gid|Groups|SigBlk|SigIgn|NoNewPrivs)/, split /\n/, slurp("status")),
    split(/\n/, slurp("limits")),
    "group $stat[4], session $stat[5], terminal $stat[6], nice $stat[18]",
    "directory " . readlink("/proc/self/cwd"),
    "core " . slurp("coredump_filter"),
  );
  open my $out, ">", $ARGV[0];
  print $out join "\0", sort @lines;
  exit 7`;

/** What a process may inherit, beyond the usual. */
const settings = {
  "descriptors of every kind": String.raw`
    mkfifo fifo; exec 3<probe 4>>log 5< <(:) 6<>fifo 7</dev/null 16<probe 40>>log
    more=("odd.name=1" "EMPTY=" $'LINES=a\nb' "BASH_FUNC_f%%=() { :; }"); words=("" "a b" -o json é)`,
  "bytes that are not UTF-8": String.raw`
    more=($'LATIN=caf\xe9\n' IFS=x); words=($'\xff\n' '$x %s \101 '\' $'-\xe9%s\\n'); unset PWD`,
  "a umask, limits and a priority": "umask 027; ulimit -Ss 4096 -Sf 9999; renice -n 3 $$ >&2",
};

for (const release of ["this", "conda-forge's"] as const) {
  describe(`holdfast run beside env, on ${release} Node.js`, () => {
    let node: DevNode;
    let program: string;
    const opened: AsyncDisposable[] = [];

    before(async function () {
      if (process.platform !== "linux") this.skip();
      program = release === "this" ? process.execPath : requireCondaProgram(this, "nodejs", "node");
      opened.push((node = await startDevNode()));
      await node.client.createSecret({ name: "v", secretString: "hunter2" });
    });

    after(() => Promise.all(opened.map((each) => each[Symbol.asyncDispose]())));

    /** In the script, `$run` is `holdfast run` with the variable V. */
    function shell(script: string, flags = "") {
      const folder = mkdtempSync(join(node.folder, "case-"));
      writeFileSync(join(folder, "probe"), probe);
      const variables = Object.entries(node.environment).filter(([name]) =>
        /^HOLDFAST_(?!OTHER)/.test(name),
      );
      const run = `run="${program} ${holdfastProgram} run ${flags} --from v --"`;
      // Python, which makes the terminal, ignores two signals.
      const words = ["env", "--default-signal", "bash", "-c", `${run}\n${script}`];
      const read = (name: string): string => readFileSync(join(folder, name), "latin1");
      return { folder, words, environment: Object.fromEntries(variables), read };
    }

    function start(script: string, flags?: string) {
      const { words, environment, folder, read } = shell(script, flags);
      return Object.assign(new Background(words, environment, folder), { folder, read });
    }

    for (const flags of ["", "--no-mask"]) {
      for (const output of ["a terminal", "a pipe", "a file"] as const) {
        it(`gives a program the same with ${output}, ${flags || "masking"}`, async () => {
          const redirection = { "a terminal": "", "a pipe": "|& cat", "a file": "&>>log" }[output];
          for (const [name, setting] of Object.entries(settings)) {
            const { words, environment, folder, read } = shell(
              `ulimit -Sn "$(ulimit -Hn)"; ${setting}
              { env "\${more[@]}" env -u HOLDFAST_TOKEN HOLDFAST_PROFILE=- V=hunter2 \\
                  perl probe env "\${words[@]}"; echo $? >> codes
                env "\${more[@]}" $run perl probe run "\${words[@]}"; echo $? >> codes
              } ${redirection}`,
              flags,
            );
            if (output === "a terminal") {
              await using terminal = new TerminalSession(words, environment, folder);
              await terminal.exitCode;
            } else {
              await using background = new Background(words, environment, folder);
              await background.ending;
            }

            const isMasked = flags === "" && output !== "a terminal";
            const report = (file: string): string[] =>
              read(file)
                .split("\0")
                // The DNS library of conda-forge's Node.js leaves it open in every child process.
                .filter((line) => !line.includes(" /dev/urandom "))
                .filter((line) => !(isMasked && /^descriptor [12] /.test(line)));
            assert.equal(read("codes"), "7\n7\n", name);
            assert.ok(report("env").includes("variable V=hunter2"));
            assert.deepEqual(report("run"), report("env"), name);
          }
        });
      }

      it(`lets a background process outlive the program, ${flags || "masking"}`, async () => {
        await using run = start(
          `mkfifo go
          $run sh -c '(read -r x < go; echo "ter2 $V"; echo done) & printf "early hun"; exit 5' &> log
          echo $?; echo > go`,
          flags,
        );
        await run.ending;

        const expected =
          flags === "" ? "early ***** *****\ndone\n" : "early hunter2 hunter2\ndone\n";
        assert.equal(run.stdout, "5\n");
        await eventually(
          () => run.read("log") === expected,
          () => run.read("log"),
        );
      });

      it(`delivers a signal once, to the process or to its group, ${flags || "masking"}`, async () => {
        const counter = String.raw`open LOG, ">>", "log"; select LOG; $| = 1;
          $SIG{$_} = sub { print "$_[0]\n" } for qw(TERM USR1 USR2);
          print "$$\n"; select undef, undef, undef, 0.05 for 1 .. 1200`;
        await using run = start(`touch log; echo started; exec $run perl -e '${counter}'`, flags);
        const logs = (text: string) =>
          eventually(
            () => run.read("log").includes(text),
            () => text,
          );
        await run.prints(/started/);
        await logs("\n");
        const [pid, child] = [run.process.pid ?? 0, Number(run.read("log"))];

        // A paused wrapper forwards late, so that a second signal could not merge with the first.
        if (pid !== child) process.kill(pid, "SIGSTOP");
        process.kill(-pid, "SIGTERM");
        await logs("TERM");
        process.kill(pid, "SIGCONT");
        for (const name of ["USR1", "USR2"]) {
          process.kill(pid, `SIG${name}`);
          await logs(name);
        }
        process.kill(pid, "SIGKILL");

        await eventually(
          () => !existsSync(`/proc/${child}/exe`),
          () => "its end",
        );
        assert.equal(run.read("log"), `${child}\nTERM\nUSR1\nUSR2\n`);
        assert.equal(pid === child, flags !== "" && (release !== "this" || "execve" in process));
      });

      it(`fails as env does for what it cannot start, ${flags || "masking"}`, async () => {
        await using run = start(
          `echo 'echo "plain $1"' > plain; echo '#!/missing' > broken; chmod +x plain broken
          cp plain a=b
          for program in ./plain ./a=b ./broken ./probe missing .; do $run $program x; echo $?; done`,
          flags,
        );
        await run.ending;

        assert.equal(run.stdout, "plain x\n0\nplain x\n0\n127\n126\n127\n126\n");
      });
    }

    it("fails if the masked output cannot be written", async () => {
      await using run = start("$run echo text > /dev/full");

      assert.equal(await run.ending, 1);
      assert.match(run.stderr, /ENOSPC/);
    });

    it("hands over sockets of systemd, and keeps no copy of a descriptor", async () => {
      await using run = start(`mkfifo a b
        sh -c 'LISTEN_PID=$$ exec "$@"' sh $run sh -c '[ $LISTEN_PID = $$ ] && echo mine >&3; exec 3>&-; read -r x < b' 3> a &
        cat a; echo > b; wait`);

      assert.deepEqual([await run.ending, run.stdout], [0, "mine\n"]);
    });

    it("has a way around each difference that Node.js forces", async () => {
      await using run = start(`ulimit -Sn 500
        $run nohup sh -c 'kill -HUP $PPID $$; echo survived'
        $run sh -c 'ulimit -Sn 500; exec "$@"' sh sh -c 'ulimit -Sn'
        NODE_OPTIONS=--inspect=127.0.0.1:$(${program} -e 'const s = net.createServer().listen(0, "127.0.0.1", () => s.close(console.log(String(s.address().port))))') \\
          $run ${program} -p 'inspector.url().slice(0, 3)'`);
      await run.ending;

      assert.equal(run.stdout, "survived\n500\nws:\n");
    });
  });
}
