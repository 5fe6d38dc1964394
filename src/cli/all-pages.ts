// A list that the region returns a page at a time, read to its end.

type TokenField = "next" | "nextMarker" | "nextToken";
type Page<Items extends string> = Readonly<
  Record<Items, readonly unknown[]> & Partial<Record<TokenField, string>>
>;

/** One response with the `items` of all pages. `next` is the field with the next page's token. */
export async function allPages<Items extends string>(
  { items, next }: { readonly items: Items; readonly next: TokenField },
  fetchPage: (token: string | undefined) => Promise<Page<NoInfer<Items>>>,
): Promise<object> {
  const all: unknown[] = [];
  for (let token: string | undefined; ;) {
    const page = await fetchPage(token);
    all.push(...page[items]);
    token = page[next];
    if (token === undefined) return { ...page, [items]: all };
  }
}
