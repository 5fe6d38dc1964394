// One page of a list that is in memory, and the control that selects the page.
import Pagination from "@cloudscape-design/components/pagination";
import { useState, type ReactNode } from "react";

export function usePage<Item>(
  items: readonly Item[],
  size: number,
  label: string,
): [readonly Item[], ReactNode] {
  const [wanted, setWanted] = useState(1);
  const count = Math.ceil(items.length / size);
  // The list may be shorter after the report has run again.
  const page = Math.min(wanted, count);
  const control = count > 1 && (
    <Pagination
      ariaLabels={{ paginationLabel: `Pages of ${label}` }}
      currentPageIndex={page}
      pagesCount={count}
      onChange={({ detail }) => {
        setWanted(detail.currentPageIndex);
      }}
    />
  );
  return [items.slice((page - 1) * size, page * size), control];
}
