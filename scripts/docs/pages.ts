// The project's Markdown pages: finds them, fills in their generated sections, checks their links.
import { existsSync, readdirSync, readFileSync } from "node:fs";
import { join, posix } from "node:path";

/** Markdown by its path from the project's root. */
export type Pages = ReadonlyMap<string, string>;

export type Sections = Readonly<Record<string, () => string>>;

const folders = ["docs", "cluster", "proto", "scripts", "src", "test"];

export function readPages(root: string): Pages {
  const nested = folders.flatMap((folder) =>
    readdirSync(join(root, folder), { recursive: true, encoding: "utf8" }).map((path) =>
      posix.join(folder, path),
    ),
  );
  const paths = [...readdirSync(root), ...nested].filter(
    (path) => path.endsWith(".md") && !path.includes("node_modules/"),
  );
  return new Map(paths.sort().map((path) => [path, readFileSync(join(root, path), "utf8")]));
}

/** Replaces what stands between `<!-- generated: NAME -->` and `<!-- end generated -->`. */
export function regenerate(page: string, sections: Sections): string {
  return page.replaceAll(
    /^<!-- generated: ([\w-]+) -->$.*?^<!-- end generated -->$/gms,
    (_, name: string) => {
      const render = sections[name];
      if (render === undefined) throw new Error(`No generated section is called "${name}".`);
      // Prettier would pad every table row to the longest, so one change would touch every line.
      return [
        `<!-- generated: ${name} -->\n<!-- prettier-ignore-start -->`,
        render(),
        "<!-- prettier-ignore-end -->\n<!-- end generated -->",
      ].join("\n\n");
    },
  );
}

export function table(header: readonly string[], rows: readonly (readonly string[])[]): string {
  return [header, header.map(() => "---"), ...rows]
    .map((cells) => `| ${cells.map((cell) => cell.replaceAll("|", "\\|")).join(" | ")} |`)
    .join("\n");
}

export function code(text: string): string {
  return `\`${text}\``;
}

/** One message for each relative link whose file or heading does not exist. */
export function brokenLinks(root: string, pages: Pages): string[] {
  return [...pages].flatMap(([path, text]) => {
    const prose = withoutCodeBlocks(text).replaceAll(/`[^`\n]*`/g, "");
    return [...prose.matchAll(/\]\(([^)\s]+)\)/g)].flatMap(([, link = ""]) => {
      if (/^[a-z]+:/.test(link)) return [];
      const [file = "", anchor] = link.split("#");
      const target = file === "" ? path : posix.join(posix.dirname(path), file);
      const page = pages.get(target);
      if (page === undefined) {
        return existsSync(join(root, target)) ? [] : [`${path} links to ${link}: no such file.`];
      }
      const isFound = anchor === undefined || anchorsOf(page).includes(anchor);
      return isFound ? [] : [`${path} links to ${link}: no such heading.`];
    });
  });
}

/** As GitHub derives them from headings. */
function anchorsOf(page: string): string[] {
  return [...withoutCodeBlocks(page).matchAll(/^#+ (.*)$/gm)].map(([, heading = ""]) =>
    heading
      .toLowerCase()
      .replaceAll(/[^\p{L}\p{N} _-]/gu, "")
      .replaceAll(" ", "-"),
  );
}

function withoutCodeBlocks(page: string): string {
  return page.replaceAll(/^ *```.*?^ *```$/gms, "");
}
