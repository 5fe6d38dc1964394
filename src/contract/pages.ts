// The one loop over the pages of a listing.

/** Fetches a page only when the one before has been used, so that a caller may stop early. */
export async function* pagesOf<Page extends object>(
  fetchPage: (token: string | undefined) => Promise<Page>,
  field: "nextToken" | "NextToken" | "next" | "nextMarker" = "nextToken",
): AsyncGenerator<Page, void> {
  let token: string | undefined;
  do {
    const page = await fetchPage(token);
    yield page;
    token = Reflect.get(page, field) as string | undefined;
  } while (token !== undefined);
}
