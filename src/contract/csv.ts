// CSV for spreadsheets (RFC 4180, with line feeds), written by the command line and the console.

export type CsvCell = string | number | undefined;

export function csvText(rows: readonly (readonly CsvCell[])[]): string {
  return rows.map((row) => `${row.map(cellText).join(",")}\n`).join("");
}

function cellText(cell: CsvCell = ""): string {
  if (typeof cell === "number") return String(cell);
  // A spreadsheet evaluates such a cell as a formula, quoted or not. It may also trim a cell, and
  // in some locales it splits cells at a semicolon, whatever the quotes.
  const text = cell.replace(/(^|;)(?=[\t\r]|[\s"]*[=+\-@])/g, "$1'");
  return /[",;\t\r\n]/.test(text) ? `"${text.replaceAll('"', '""')}"` : text;
}
