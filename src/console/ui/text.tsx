// Links and secondary text that wrap.
import Box from "@cloudscape-design/components/box";
import Icon from "@cloudscape-design/components/icon";
import Link from "@cloudscape-design/components/link";
import type { ReactNode } from "react";
import { href } from "./links.ts";

export function PageLink({
  to,
  children,
}: {
  readonly to: string;
  readonly children: ReactNode;
}): ReactNode {
  return (
    <Link variant="primary" href={href(to)}>
      <span className="wrap">{children}</span>
    </Link>
  );
}

export function Secondary({ children }: { readonly children: ReactNode }): ReactNode {
  return (
    <Box color="text-body-secondary" fontSize="body-s">
      <span className="wrap">{children}</span>
    </Box>
  );
}

export function Warning({ children }: { readonly children: ReactNode }): ReactNode {
  return (
    <Box color="text-status-warning">
      <Icon name="status-warning" ariaLabel="Warning" /> {children}
    </Box>
  );
}
