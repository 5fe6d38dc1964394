// The program of `npm start`, `npm stop` and `npm run status`. It exports nothing, so that
// scripts/run.mjs can also run the build of another revision, as `npm stop` does after a pull.
import { packageFolder } from "../../src/base/package-folder.ts";
import type { CommandName } from "./arguments.ts";
import { runClusterCommand } from "./main.ts";

const [kind, ...words] = process.argv.slice(2);
process.exitCode = await runClusterCommand({
  kind: kind as CommandName,
  words,
  surroundings: {
    // npm runs scripts in the project's folder, and reports where the user was.
    folder: process.env["INIT_CWD"] ?? process.cwd(),
    projectRoot: packageFolder(),
    variables: process.env,
  },
});
