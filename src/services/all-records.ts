// Walks a table of records, a page at a time.
import type { FoundRecord } from "../machine/record-place.ts";
import type { QueryView } from "../machine/state-view.ts";

const pageSize = 1_000;

export async function* recordsOf(
  view: QueryView,
  table: string,
  prefix = "",
): AsyncGenerator<FoundRecord> {
  let after: string | undefined;
  for (;;) {
    const page = await view.records({ table, prefix, after, limit: pageSize });
    yield* page;
    if (page.length < pageSize) return;
    after = page.at(-1)?.id;
  }
}
