// What a screen shows instead of its content: loading, empty, not permitted, or an error.
import { hasUnsaved } from "./unsaved.tsx";
import Alert from "@cloudscape-design/components/alert";
import Box from "@cloudscape-design/components/box";
import Button from "@cloudscape-design/components/button";
import Link from "@cloudscape-design/components/link";
import SpaceBetween from "@cloudscape-design/components/space-between";
import StatusIndicator from "@cloudscape-design/components/status-indicator";
import type { UseQueryResult } from "@tanstack/react-query";
import type { ReactNode } from "react";
import { splitDenial } from "../../contract/denial-remedy.ts";
import { ApiError } from "../api.ts";
import { codeOf } from "./calls.ts";
import { useCan, type Permission } from "./can.ts";
import { decisionPath, href, withQuery } from "./links.ts";

export function Loading({ children = "Loading" }: { readonly children?: string }): ReactNode {
  return (
    <Box textAlign="center" padding="xl">
      <StatusIndicator type="loading">{children}</StatusIndicator>
    </Box>
  );
}

interface EmptyProps {
  readonly title: string;
  /** Why it is empty, or how to fill it. */
  readonly children?: ReactNode;
  readonly action?: ReactNode;
}

export function Empty({ title, children, action }: EmptyProps): ReactNode {
  return (
    <Box textAlign="center" padding={{ vertical: "xl" }}>
      <SpaceBetween size="xs" alignItems="center">
        <Box variant="strong">{title}</Box>
        {children !== undefined && <Box color="text-body-secondary">{children}</Box>}
        {action}
      </SpaceBetween>
    </Box>
  );
}

export interface PermittedProps {
  readonly if: Permission;
  /** Completes "You may not", such as "list keys". */
  readonly to: string;
  readonly action?: ReactNode;

  readonly children: ReactNode;
}

/** Mounts its children, and so makes their calls, only for a user who may. */
export function Permitted({ if: permission, to, action, children }: PermittedProps): ReactNode {
  if (permission === undefined) return <Loading />;
  if (permission) return children;
  return (
    <Empty title={`You may not ${to}`} action={action}>
      Ask an administrator for access.
    </Empty>
  );
}

/** Only for a user whom an approval rule names. `prefix`: the folder or secret for the form. */
export function RequestAccessLink({ prefix }: { readonly prefix?: string | undefined }): ReactNode {
  return (
    useCan("RequestAccess") && (
      <Link variant="primary" href={href(withQuery("/requests", { prefix }))}>
        Request access
      </Link>
    )
  );
}

interface WhyLinkProps {
  readonly decisionId: string;
  readonly color?: "normal" | "inverted";
  readonly children?: string;
}

const why = "Why was this denied?";

/** Only for a user who may read the explanation. */
export function WhyLink({ decisionId, color = "normal", children = why }: WhyLinkProps): ReactNode {
  return (
    useCan("ExplainDecision") && (
      <Link variant="primary" color={color} ariaLabel={why} href={href(decisionPath(decisionId))}>
        {children}
      </Link>
    )
  );
}

function KeyLink({ keyId, color }: { keyId: string; color: "normal" | "inverted" }): ReactNode {
  return (
    useCan("DescribeKey", keyId) && (
      <Link variant="primary" color={color} href={href(`/keys/${keyId}`)}>
        Open the key
      </Link>
    )
  );
}

const titles: Readonly<Record<string, string>> = {
  access_denied: "Access denied",
  no_leader: "The region has no leader",
  node_locked: "This node is sealed",
  outcome_unknown: "The change may or may not have been applied",
  secret_not_found: "Secret not found",
  version_conflict: "Changed by someone else",
};

export function errorTitle(error: unknown): string | undefined {
  return titles[codeOf(error) ?? ""];
}

interface ErrorDetailsProps {
  readonly error: unknown;
  readonly color?: "normal" | "inverted";
}

/** The message and the request ID. A denial has the link to its explanation in place of the ID. */
export function ErrorDetails({ error, color = "normal" }: ErrorDetailsProps): ReactNode {
  const { decisionId, requestId, denial, keyId }: Partial<ApiError> =
    error instanceof ApiError ? error : {};
  const message = error instanceof Error ? error.message : String(error);
  const { remedy, details = message } = splitDenial(codeOf(error) ?? "", message, denial) ?? {};
  return (
    <span className="wrap">
      {remedy !== undefined && (
        <Box variant="strong" color="inherit" display="block">
          {remedy}
        </Box>
      )}
      {details} {decisionId !== undefined && <WhyLink decisionId={decisionId} color={color} />}
      {keyId !== undefined && <KeyLink keyId={keyId} color={color} />}
      {requestId !== undefined && decisionId === undefined && (
        <Box fontSize="body-s" color="inherit" variant="span" display="block">
          Request {requestId}
        </Box>
      )}
    </span>
  );
}

interface ErrorAlertProps {
  readonly error: unknown;
  readonly onRetry?: (() => void) | undefined;
}

/** Shows nothing without an error. */
export function ErrorAlert({ error, onRetry }: ErrorAlertProps): ReactNode {
  if (error === null || error === undefined) return null;
  const canRetry = onRetry !== undefined && codeOf(error) !== "access_denied";
  return (
    <div role="alert">
      <Alert
        type="error"
        header={errorTitle(error)}
        action={canRetry && <Button onClick={onRetry}>Retry</Button>}
      >
        <ErrorDetails error={error} />
      </Alert>
    </div>
  );
}

interface LoadedProps<Result> {
  readonly query: UseQueryResult<Result>;
  readonly children: (result: Result) => ReactNode;
}

/**
 * When a refetch fails, the last result stays below the error, and with it any unsaved edits. A
 * result that the server now denies stays only while there are such edits.
 */
export function Loaded<Result>({ query, children }: LoadedProps<Result>): ReactNode {
  const alert = <ErrorAlert error={query.error} onRetry={() => void query.refetch()} />;
  if (codeOf(query.error) === "access_denied" && !hasUnsaved()) return alert;
  if (query.data === undefined) return query.isError ? alert : <Loading />;
  return (
    <>
      {query.isError && <Box margin={{ bottom: "m" }}>{alert}</Box>}
      {children(query.data)}
    </>
  );
}
