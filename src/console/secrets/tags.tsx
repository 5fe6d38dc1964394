// Tags as small labels.
import type { ReactNode } from "react";

interface Tag {
  readonly key?: string | undefined;
  readonly value?: string | undefined;
}

const maxShown = 4;

export function Tags({ tags = [] }: { readonly tags: readonly Tag[] | undefined }): ReactNode {
  return (
    <div className="chips">
      {tags.slice(0, maxShown).map(({ key, value }) => (
        <span key={key}>{value ? `${key ?? ""}: ${value}` : key}</span>
      ))}
      {tags.length > maxShown && <span>+{tags.length - maxShown}</span>}
    </div>
  );
}
