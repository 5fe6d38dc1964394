// The table of screens. Each is loaded on first use, and exports `Screen`. A path that ends in `/*`
// leaves the rest to the screen's own <Routes>.
import type { ComponentType } from "react";
import type { Operation } from "../api.ts";

export interface ScreenRow {
  readonly path: string;
  /** In the side navigation and the palette. Absent: it is reached only by links. */
  readonly title?: string;
  /** It is offered to users who may call one of these. Absent: to all. */
  readonly needs?: readonly Operation[];
  readonly load: () => Promise<{ readonly Screen: ComponentType }>;
}

// prettier-ignore
export const screens: readonly ScreenRow[] = [
  // Home
  { path: "/", title: "Overview", needs: ["ListMembers"], load: () => import("../overview/screen.tsx") },

  // Secrets
  { path: "/secrets/*", title: "Secrets", load: () => import("../secrets/screen.tsx") },
  { path: "/secret/*", load: () => import("../secret/screen.tsx") },
  { path: "/compare", load: () => import("../compare/screen.tsx") },
  { path: "/proposals/*", title: "Proposals", needs: ["ListProposals"], load: () => import("../proposals/screen.tsx") },
  { path: "/scan", title: "Scan", needs: ["GetSecretValue"], load: () => import("../scan/screen.tsx") },

  // People and access. The entry opens the first tab that the user may see.
  { path: "/requests", title: "People and access", needs: ["ListAccessRequests", "ListPeople", "SetSingleSignOn", "ListPrincipals", "ListGroups", "ListPolicies", "ListIdentityProviders", "TestAccess"], load: () => import("../access/screen.tsx") },
  ...["/people", "/team", "/access/*"].map((path) => ({ path, load: () => import("../access/screen.tsx") })),

  // Operations
  { path: "/rotation/*", title: "Rotation", needs: ["ListRotations", "RotateSecret"], load: () => import("../rotation/screen.tsx") },
  { path: "/regions/*", title: "Regions and cluster", needs: ["ListRegions", "ListMembers"], load: () => import("../regions/screen.tsx") },
  { path: "/keys/*", title: "Keys", needs: ["ListKeys"], load: () => import("../keys/screen.tsx") },

  // Records
  { path: "/incidents", title: "Incidents", needs: ["SearchAudit", "ListSecretAccess"], load: () => import("../incidents/screen.tsx") },
  { path: "/audit", title: "Audit", needs: ["SearchAudit"], load: () => import("../audit/screen.tsx") },
  { path: "/usage", title: "Usage", needs: ["GetUsage"], load: () => import("../usage/screen.tsx") },
];

/** Without the wildcard. */
export function pathOf({ path }: ScreenRow): string {
  return path.replace(/\/\*$/, "");
}
