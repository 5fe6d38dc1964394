// AWS's SDK for JavaScript skips a line of a profile file that it does not understand, and boto3,
// on which AWS's command line runs, reads it. One profile's keys could then pass for another's.

/** The number of the first line that the two would read differently for one of the profiles. */
export function disputedLine(
  text: string,
  isUsed: (profile: string) => boolean,
): number | undefined {
  let [section, indent] = ["", Infinity];
  const isDisputed = (line: string): boolean => {
    const [, header, after = ""] = /^\s*\[(.+)\](.*)$/.exec(line.replace(/\s[;#].*/, "")) ?? [];
    if (header !== undefined) {
      const before = section;
      [section, indent] = [header.replace(/^profile\s+|["']/g, "").trim(), Infinity];
      if (after.trim() !== "") return isUsed(before) || isUsed(section);
      return isUsed(section) && !/^(?:profile\s)?\S+$/.test(header);
    }
    const [, blanks, delimiter, value] = /^(\s*)[^\s;#=:][^=:]*([=:])\s*(.*)/.exec(line) ?? [];
    if (blanks === undefined) return false;
    // For boto3, every profile inherits from [DEFAULT], and a deeper line continues the last value.
    if (section === "DEFAULT") return !isUsed(section);
    const isContinuation = blanks.length > indent;
    if (!isContinuation) indent = value === "" ? Infinity : blanks.length;
    return isUsed(section) && (delimiter === ":" || isContinuation);
  };
  const at = text.split(/\r?\n/).findIndex(isDisputed);
  return at === -1 ? undefined : at + 1;
}
