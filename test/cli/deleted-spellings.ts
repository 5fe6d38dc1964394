// The commands and flags of release 0.9.0 that had a twin, and the advice that leads to that twin.

/** `spelling` is a command, with at most one flag. `rest` completes the command line. */
type Row = readonly [spelling: string, rest: string, advice: string];

const run = (command: string): string => `run "holdfast ${command}`;

const verbsOf = {
  user: "create show update disable enable end-sessions delete list",
  role: "create show update disable enable end-sessions delete list",
  group: "create show delete list",
};

const commands: readonly Row[] = [
  ["secret describe", "db", run("secret show")],
  ["secret tag", "db team=shop", run("secret update")],
  ["secret untag", "db team", run("secret update")],
  ["secret policy get", "db", run("secret policy show")],
  ["secret policy validate", "--file p.json", run("access policy lint")],
  ["secret cancel-rotation", "db", run("rotation cancel")],
  ["rotation run", "db", run("secret rotate")],
  ["rotation function register", "mine --builtin random-value", run("rotation function create")],
  ["rotation function remove", "mine", run("rotation function delete")],
  ...Object.entries(verbsOf).flatMap(([kind, verbs]) =>
    verbs.split(" ").map((verb): Row => [`access ${kind} ${verb}`, "shop", run(`access ${verb}`)]),
  ),
  ["access role trust", "shop --file t.json", run("access update")],
  ["access key list", "role/shop", run("access token list")],
  ["access key disable", "role/shop ID", run("access token disable")],
  ["access key off", "role/shop ID", run("access token disable")],
  ["access key enable", "role/shop ID", run("access token enable")],
  ["access key on", "role/shop ID", run("access token enable")],
  ["access key delete", "role/shop ID", run("access token delete")],
  ["access token off", "role/shop ID", run("access token disable")],
  ["access token on", "role/shop ID", run("access token enable")],
  ["access provider describe", "github", run("access provider show")],
  ["access provider end-sessions", "corp dana@example.com", run("access end-sessions")],
  ["access policy create", "reader --file p.json", run("access policy put")],
  ["service register", "postgres role/shop", run("service create")],
  ["service deregister", "postgres", run("service delete")],
  ["key describe", "alias/shop", run("key show")],
  ["key schedule-deletion", "alias/shop", run("key delete")],
  ["key cancel-deletion", "alias/shop", run("key restore")],
  ["key alias list", "", run("key list")],
  ["key policy get", "alias/shop", run("key policy show")],
  ["cluster status", "", run("status")],
  ["region orphans discard", "--prefix shop/", run("region orphans delete")],
  ["region stand-in list", "", run("region rules")],
  ["init", "--shares 5", run("cluster init")],
  ["project init", "shop/dev/", run("setup")],
];

const flags: readonly Row[] = [
  ["restore --skip-rotated", "-e shop/dev/ --at 1h", "Leave it out"],
  ["secret update --value-file", "v.txt db", run("secret put")],
  ["secret update --value-stdin", "db", run("secret put")],
  ["secret update --binary", "db", run("secret put")],
  ["secret update --token", "TOKEN db", run("secret put")],
  ["secret policy put --policy-file", "p.json db", "Use --file."],
  ["secret policy put --policy-stdin", "db", "Use --file -."],
  ["key create --policy-file", "p.json", "Use --file."],
  ["key policy put --policy-file", "p.json alias/shop", "Use --file."],
  ["key policy put --policy-stdin", "alias/shop", "Use --file -."],
  ["access token create --valid", "1h role/shop", "Use --for."],
  ["cluster add --valid", "1h", "Use --for."],
  ["region invite --valid", "1h", "Use --for."],
  ["access assume-role --duration", "1h shop", "Use --for."],
  ["access provider update --remove-tag", "team github", "Use --untag."],
  ...["--strict", "--fail-if-any"].flatMap((flag): Row[] => [
    [`access offboard ${flag}`, "user/alice", "Leave it out"],
    [`cluster exposed ${flag}`, "", "Leave it out"],
  ]),
  ["setup --protect", "shop", "Leave it out"],
  ["key list --marker", "TOKEN", "Use --next-token."],
  ["region orphans list --after", "TOKEN", "Use --next-token."],
  ...["verify", "restore", "list", "extract", "restore-secret"].flatMap((verb) =>
    ["--root-key-file", "--key-file"].map((flag): Row => [
      `backup ${verb} ${flag}`,
      "unseal.key eu.hfb",
      "Use --unseal-file.",
    ]),
  ),
];

export const deletedSpellings: readonly Row[] = [...commands, ...flags];
