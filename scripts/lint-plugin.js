// Project lint rules, in the ESLint plugin format that oxlint loads.
import { existsSync, globSync, readFileSync } from "node:fs";
import { basename, dirname, relative, resolve } from "node:path";

/** @typedef {Parameters<import("oxlint/plugins-dev").RuleTester["run"]>[1]} Rule */

const src = resolve(import.meta.dirname, "../src");

const inCore = (/** @type {string} */ name) => `core/${name}`;

/** Bottom up. A folder may import itself and any folder on an earlier line; never a neighbour. */
const layers = [
  ["base"],
  // Code made from proto/: types of the public contract, codecs of the internal one.
  ["generated"],
  ["contract"],
  ["raft", "secrets", "access", "keys", "crypto", "audit", "observability", "aws"].map(inCore),
  ["machine", "http2"].map(inCore),
  ...["storage", "consensus", "services", "health", "api", "transport", "feature"].map((name) => [
    inCore(name),
  ]),
  // Each of these may import only the features that it declares as `needs`, by their api.ts.
  ["features"],
  ["node"],
  // Only the entry point that installed service units name.
  ["server"],
];

/** The server and its clients use the `shared` folders. `needs` orders them among each other. */
const shared = "features/*/shared";
const belowShared = ["base", "generated", "contract"];

/** Code that runs on a caller's machine must not import the server's internals. */
const outside = new Map([
  [shared, belowShared],
  ["client", [...belowShared, shared]],
  ["cli", [...belowShared, shared, "client", "agent"]],
  ["agent", [...belowShared, shared, "client"]],
  ["console", [...belowShared, shared]],
]);

/** Packages that exactly one folder may touch. */
const packageOwners = new Map([
  ["tweetnacl", "core/crypto"],
  ["libsodium-wrappers", "core/crypto"],
  ["level", "core/storage"],
]);

/** These client methods can stop an environment. A test compares them with the operations. */
const guardedMethod =
  "/^(changeSecrets|(create|update|delete|restore|recreate|rotate|createLeased)Secret|putSecretValue|updateSecretVersionStage|(tag|untag)(Resource|Key)|(create|update|delete)Alias|scheduleKeyDeletion|removeRegionsFromReplication|approveProposal|adoptOrphan)$/";

const vagueName =
  /^(index|utils?|helpers?|common|shared|misc|types|constants|.*-(utils?|helpers?|manager|impl))\.tsx?$/;

/**
 * A rule that reports every node that matches an AST selector.
 *
 * @param {string} selector
 * @param {string} message
 * @returns {Rule}
 */
function forbid(selector, message) {
  return {
    create: (context) => ({
      [selector]: (node) => {
        context.report({ node, message });
      },
    }),
  };
}

/** @type {{ meta: { name: string }, rules: Record<string, Rule> }} */
export default {
  meta: { name: "holdfast" },
  rules: {
    "no-barrel": forbid("ExportAllDeclaration", "Import from the file that declares it."),
    "no-default-export": forbid("ExportDefaultDeclaration", "Use a named export."),
    "no-mutable-export": forbid(
      "ExportNamedDeclaration > VariableDeclaration[kind!='const']",
      "A bundle exports the first value only. Export a constant, or a function that returns the value.",
    ),
    "no-boolean-parameter": forbid(
      ":function > Identifier.params[typeAnnotation.typeAnnotation.type='TSBooleanKeyword']",
      "A bare `true` is unreadable at the call site. Take a string union, or write two functions.",
    ),
    "no-spread-literal": forbid(
      "ObjectExpression > SpreadElement > ObjectExpression",
      "Write these properties in the outer object.",
    ),
    "no-own-request": forbid(
      "ImportDeclaration[source.value=/^node:https?$/][importKind!='type'] > :matches(ImportDefaultSpecifier, ImportNamespaceSpecifier, ImportSpecifier[imported.name=/^(request|get|Agent)$/][importKind!='type']), CallExpression[callee.name='fetch'][arguments.length>0]",
      "Use base/outbound-http.ts, which has the proxy, the deadline and the limits.",
    ),
    "no-own-loop": forbid(
      "CallExpression[callee.name='setInterval']",
      "Use a BackgroundJob (services/background-job.ts), which backs off and stops cleanly.",
    ),
    "no-unchecked-write": forbid(
      `CallExpression[callee.property.name=${guardedMethod}]:not(:has(ObjectExpression > Property[key.name='dryRun'][value.value=true])), ImportSpecifier[imported.name='callWithoutGuard']`,
      "Write through cli/changes/writer.ts or console/ui/guarded-write.ts, where the client has the server check the environments.",
    ),
    "no-async": forbid(":function[async=true]", "Pure code is synchronous."),
    "no-raw-output": forbid(
      "MemberExpression[object.object.name='process'][property.name='write']",
      "Use printOut, printErr or printValue of base/terminal.ts, which escape control characters.",
    ),

    layers: {
      meta: {
        schema: [],
        messages: {
          up: "src/{{from}} may not import src/{{to}}.",
          unknown: "src/{{from}} is not on the map of layers.",
          undeclared: "src/features/{{from}} imports {{to}}, which is not among its `needs`.",
          internal: "Import it from src/features/{{to}}/api.ts, the entrance of that feature.",
          portable: "Shared code also runs in a browser, so it may not import {{name}}.",
          owned: "Only src/{{owner}} may import {{name}}.",
        },
      },
      create(context) {
        const from = folderOf(context.filename);
        /** @param {any} node an import, or an export from another file */
        function check(node) {
          const specifier = node.source?.value;
          if (typeof specifier !== "string") return;
          const problem = specifier.startsWith(".")
            ? findFileProblem(context.filename, resolve(dirname(context.filename), specifier))
            : findPackageProblem(from, specifier);
          if (problem !== undefined) context.report({ node, ...problem });
        }
        return {
          Program(node) {
            if (!isOnTheMap(from)) {
              context.report({ node, messageId: "unknown", data: { from } });
            }
          },
          ImportDeclaration: check,
          ImportExpression: check,
          ExportNamedDeclaration: check,
        };
      },
    },

    "declared-hooks": {
      meta: {
        schema: [],
        messages: {
          undeclared: "Add {{hook}} to `calls` in this feature's feature.ts.",
          unused: "This feature does not call {{hook}}.",
          hidden: "Write `extensions.NAME`, so that the linter sees which hook this is.",
        },
      },
      create(context) {
        const own = featureOf(context.filename) ?? "";
        return {
          /** @param {any} name */
          "Identifier[name='extensions']"(name) {
            const node = name.parent.property === name ? name.parent : name;
            const { parent } = node;
            // Code may take all extensions out of the dependencies, or copy them.
            if (parent.shorthand || parent.id === node || parent.type === "SpreadElement") return;
            const hook = parent.object === node && !parent.computed ? nameOf(parent) : undefined;
            if (hook === undefined) context.report({ node, messageId: "hidden" });
            else if (hook !== "requirements" && !readDeclared(own, "calls").includes(hook)) {
              context.report({ node, messageId: "undeclared", data: { hook } });
            }
          },
          /** @param {any} node */
          "CallExpression[callee.name='defineFeature'] Property[key.name='calls'] Literal"(node) {
            const use = RegExp(`\\bextensions\\s*\\.${node.value}\\b`);
            const files = globSync(resolve(src, "features", own, "**/*.ts"));
            if (files.some((file) => use.test(readFileSync(file, "utf8")))) return;
            context.report({ node, messageId: "unused", data: { hook: node.value } });
          },
        };
      },
    },

    "file-name": {
      meta: { schema: [], messages: { vague: "Name the file after the one thing in it." } },
      create: (context) => ({
        Program(node) {
          if (!vagueName.test(basename(context.filename))) return;
          context.report({ node, messageId: "vague" });
        },
      }),
    },

    "secret-comparison": {
      meta: {
        schema: [],
        messages: {
          slow: "Compare it with isSameSecret: how long this takes tells how much was right.",
        },
      },
      create(context) {
        /** @param {any} node @param {readonly any[]} compared */
        function check(node, compared) {
          if (compared.some(isPlain) || !compared.some(isSecret)) return;
          context.report({ node, messageId: "slow" });
        }
        return {
          BinaryExpression(node) {
            if (equations.has(node.operator)) check(node, [node.left, node.right]);
          },
          CallExpression(node) {
            const { callee } = node;
            if (nameOf(callee) === "hasSameBytes") check(node, node.arguments);
            if (callee.type !== "MemberExpression") return;
            const method = nameOf(callee.property);
            if (method === "equals") check(node, [callee.object, ...node.arguments]);
            if (method === "compare") check(node, node.arguments);
          },
          ImportSpecifier(node) {
            const isOwner = context.filename === resolve(src, "base/same-secret.ts");
            if (nameOf(node.imported) !== "timingSafeEqual" || isOwner) return;
            context.report({ node, messageId: "slow" });
          },
        };
      },
    },

    "comment-width": {
      meta: { schema: [], messages: { wide: "A comment ends before column 101." } },
      create: (context) => ({
        Program() {
          for (const comment of context.sourceCode.getAllComments()) {
            if (!comment.loc) continue;
            const { start, end } = comment.loc;
            const lines = context.sourceCode.lines.slice(start.line - 1, end.line);
            if (lines.some((line) => line.length > 100)) {
              context.report({ loc: { start, end }, messageId: "wide" });
            }
          }
        },
      }),
    },

    "file-header": {
      meta: { schema: [], messages: { missing: "Begin with a comment: what lives here?" } },
      create: (context) => ({
        Program(node) {
          // In an executable script, the header comment follows the shebang.
          const expected = context.sourceCode.lines[0]?.startsWith("#!") === true ? 2 : 1;
          const comments = context.sourceCode.getAllComments();
          if (comments.some(({ loc }) => loc?.start.line === expected)) return;
          context.report({ node, messageId: "missing" });
        },
      }),
    },
  },
};

const equations = new Set(["===", "!==", "==", "!="]);

/** Names of credentials, and of the digests that they are verified against. */
const secretName =
  /(?:^|[a-z])(?:[tT]oken|[sS]ignature|[pP]assword|[pP]assphrase|[pP]roof|[cC]ommitment|(?:[sS]ecretAccess|[uU]nseal|[rR]oot|[pP]rivate)Key|(?:[sS]ecret|[tT]oken)(?:Digest|Sha256))$/;

/** Idempotency tokens identify a retry; they are not credentials. */
const retryTokens = new Set(["clientRequestToken", "creationToken"]);

/**
 * Whether comparing with this operand reveals no secret, at most its presence.
 * @param {any} node
 */
function isPlain(node) {
  const name = nameOf(node);
  return (
    ["Literal", "TemplateLiteral", "UnaryExpression"].includes(node.type) ||
    name === "undefined" ||
    retryTokens.has(name)
  );
}

/** @param {any} node @returns {boolean} */
function isSecret(node) {
  if (node.type === "CallExpression") {
    return isSecret(node.callee) || node.arguments.some(isSecret);
  }
  return secretName.test(nameOf(node));
}

/**
 * The last name in an expression: `token` in `session.token`.
 * @param {any} node @returns {string}
 */
function nameOf(node) {
  if (node.type === "ChainExpression") return nameOf(node.expression);
  if (node.type === "MemberExpression") return nameOf(node.property);
  return node.type === "Identifier" || node.type === "PrivateIdentifier" ? node.name : "";
}

/** @typedef {{ messageId: string, data: Record<string, string> }} ImportProblem */

/** @param {string} from @param {string} name @returns {ImportProblem | undefined} */
function findPackageProblem(from, name) {
  if (from === shared) return { messageId: "portable", data: { name } };
  const owner = packageOwners.get(name);
  if (owner === undefined || owner === from) return undefined;
  return { messageId: "owned", data: { owner, name } };
}

/** @param {string} file @param {string} target @returns {ImportProblem | undefined} */
function findFileProblem(file, target) {
  const from = folderOf(file);
  const to = folderOf(target);
  const own = featureOf(file);
  const other = featureOf(target);
  if (other !== undefined && other !== own) {
    if (own !== undefined && !needsOf(own).includes(other)) {
      return { messageId: "undeclared", data: { from: own, to: other } };
    }
    const entrance = relative(resolve(src, "features", other), target);
    const isServerCode = from === "features" || from === "node";
    if (isServerCode && entrance !== "api.ts" && entrance !== "feature.ts") {
      return { messageId: "internal", data: { to: other } };
    }
  }
  return importableFrom(from).includes(to) ? undefined : { messageId: "up", data: { from, to } };
}

/** @param {string} folder */
function isOnTheMap(folder) {
  return outside.has(folder) || layers.some((folders) => folders.includes(folder));
}

/** @param {string} folder */
function importableFrom(folder) {
  const line = layers.findIndex((folders) => folders.includes(folder));
  const below = line === -1 ? (outside.get(folder) ?? []) : layers.slice(0, line).flat();
  return folder === "features" ? [folder, shared, ...below] : [folder, ...below];
}

/** @param {string} file */
function folderOf(file) {
  const [top = "", inner = "", innermost] = relative(src, file).split("/");
  if (top === "features" && innermost === "shared") return shared;
  return top === "core" ? inCore(inner) : top;
}

/** @param {string} file */
function featureOf(file) {
  const [top, name] = relative(src, file).split("/");
  return top === "features" ? name : undefined;
}

/** The folders of the features in a feature's `needs`. @param {string} feature */
function needsOf(feature) {
  return readDeclared(feature, "needs").map((name) => name.replace(/[A-Z]/g, "-$&").toLowerCase());
}

/** @param {string} feature @param {"needs" | "calls"} field @returns {string[]} */
function readDeclared(feature, field) {
  const file = resolve(src, "features", feature, "feature.ts");
  const text = existsSync(file) ? readFileSync(file, "utf8") : "";
  return RegExp(`${field}: \\[(.*?)\\]`, "s").exec(text)?.[1]?.match(/\w+/g) ?? [];
}
