// What programs would get after a change, with the offer of shares and the question before harm.
import Alert from "@cloudscape-design/components/alert";
import Checkbox from "@cloudscape-design/components/checkbox";
import { Fragment, useEffect, useEffectEvent, useState, type ReactNode } from "react";
import type { Change } from "../../features/environments/shared/read-definitions.ts";
import {
  breakMessage,
  effectRows,
  needsConsent,
  sharesToOffer,
  type EffectRow,
  type EffectContext,
} from "../../features/environments/shared/effect.ts";
import { folderOf } from "../../contract/references.ts";
import type { BatchEffect } from "../../generated/public-contract.ts";
import { call, type RequestOf } from "../api.ts";
import { useShareOffer, type Offer } from "./share-offer.tsx";
import { codeOf } from "../ui/calls.ts";
import { Secondary, Warning } from "../ui/text.tsx";

interface Batch extends Pick<RequestOf<"ChangeSecrets">, "plainEnvironments"> {
  /** The changes to dry-run. The caller leaves out a batch that it knows would be denied. */
  readonly changes?: readonly Change[];
  /** The folder of a proposal. A proposer is offered no shares. */
  readonly folder?: string | undefined;
}

interface Options extends Batch, Pick<EffectContext, "reviewed"> {
  /** An effect that the caller already has, in place of `changes`. */
  readonly known?: BatchEffect | undefined;
  /** The folders whose plain changes the caller shows itself. Default: those of `changes`. */
  readonly own?: readonly string[] | undefined;
  /** The result of `withoutGuarded`. A break needs a checked box only if these cause one. */
  readonly unguarded?: readonly Change[] | undefined;
  /** The harms that need a checked box. */
  readonly asks?: readonly (keyof typeof waivers)[];
}

export interface ShownEffect {
  readonly view: ReactNode;
  /** The breaks and lock-outs, which belong beside the button. */
  readonly question: ReactNode;
  /** Whether the dry run has ended, even by failing, and the user has accepted each harm. */
  readonly isCleared: boolean;
  /** Whether the user has accepted a break, so that the server must not check for one. */
  readonly isForced: boolean;
  /** Makes the accepted shares, and then the change. */
  readonly apply: Offer["share"];
}

const waivers = {
  break: "Break these environments",
  "lock-out": "Accept that readers may be locked out",
};
const timeoutMs = 10_000;

export function foldersOf(changes: readonly Change[]): string[] {
  return changes.map(({ name }) => folderOf(name));
}

/** Returns undefined while it waits. A request has values, so it stays out of the query cache. */
function useDryRun(
  { changes = [], plainEnvironments, folder }: Batch,
  attempt: number,
): { effect?: BatchEffect | undefined; error?: Error } | undefined {
  const request = { changes, plainEnvironments, dryRun: true, withEffect: true };
  const key = changes.length === 0 ? undefined : JSON.stringify([request, folder, attempt]);
  const [last, setLast] = useState<ReturnType<typeof useDryRun> & { key: string }>();
  const dryRun = useEffectEvent(() => {
    const options = { signal: AbortSignal.timeout(timeoutMs) };
    return folder === undefined
      ? call("ChangeSecrets", request, options)
      : call("CreateProposal", { ...request, folder, reason: "Dry run" }, options);
  });
  useEffect(() => {
    if (key === undefined) return undefined;
    let isCurrent = true;
    void dryRun()
      .catch((error: unknown) => ({ error: error as Error }))
      .then((outcome) => {
        if (isCurrent) setLast({ ...outcome, key });
      });
    return () => {
      isCurrent = false;
    };
  }, [key]);
  if (key === undefined) return {};
  return last?.key === key ? last : undefined;
}

/** Whether the batch has guarded variables, and its other changes are known to break nothing. */
function useIsOnlyGuarded(options: Options, attempt: number): boolean {
  const { changes = [], unguarded = changes } = options;
  const hasGuarded = options.folder === undefined && unguarded.length < changes.length;
  const { effect } = useDryRun({ ...options, changes: hasGuarded ? unguarded : [] }, attempt) ?? {};
  if (effect === undefined) return hasGuarded && unguarded.length === 0;
  return !effect.omittedEnvironments && breakMessage(effect) === undefined;
}

export function useBatchEffect(options: Options): ShownEffect {
  const { changes = [], own = foldersOf(changes), asks = ["break", "lock-out"] } = options;
  // A break can arise after the dry run, and a region that is being upgraded returns no effect.
  const [rejections, setRejections] = useState(0);
  const outcome = useDryRun(options, rejections);
  const effect = options.known ?? outcome?.effect;
  const offer = useShareOffer(effect && !options.folder ? sharesToOffer(effect) : [], "unchecked");
  const rows = effect
    ? effectRows(effect, { own, reviewed: options.reviewed, shares: offer.accepted })
    : [];
  const harms = rows.filter((row) => needsConsent([row]));
  const kinds = effect === undefined && rejections > 0 ? ["break"] : harms.map(({ kind }) => kind);
  const isOnlyGuarded = useIsOnlyGuarded(options, rejections);
  const asked = asks.find((kind) => kinds.includes(kind) && !(kind === "break" && isOnlyGuarded));
  const [accepted, setAccepted] = useState<string>();
  const isAccepted = accepted === JSON.stringify(harms);
  return {
    view: viewOf(
      outcome,
      rows.filter((row) => !harms.includes(row)),
      offer,
    ),
    question: kinds.length > 0 && (
      <div role="alert">
        <Alert type="warning">
          <div className="bounded" tabIndex={0}>
            <Effect rows={harms} />
          </div>
          {asked && (
            <Checkbox
              checked={isAccepted}
              onChange={({ detail }) => {
                setAccepted(detail.checked ? JSON.stringify(harms) : undefined);
              }}
            >
              {waivers[asked]}
            </Checkbox>
          )}
        </Alert>
      </div>
    ),
    isCleared: outcome !== undefined && !offer.isLoading && (!asked || !effect || isAccepted),
    isForced: isOnlyGuarded || (asked === "break" && isAccepted),
    apply: (change) =>
      offer.share(change).catch((error: unknown) => {
        if (codeOf(error) === "environments_broken") setRejections(rejections + 1);
        throw error;
      }),
  };
}

function viewOf(
  outcome: ReturnType<typeof useDryRun>,
  rows: readonly EffectRow[],
  { inputs }: Offer,
): ReactNode {
  if (outcome === undefined) return <Secondary>Checking what programs will get</Secondary>;
  if (outcome.error) {
    return <Secondary>The dry run failed. {outcome.error.message}</Secondary>;
  }
  return (
    (rows.length > 0 || inputs !== false) && (
      <section className="stack" aria-label="What programs will get">
        {rows.length > 0 && <b>What programs will get</b>}
        <Effect rows={rows} />
        {inputs}
      </section>
    )
  );
}

function Effect({ rows }: { readonly rows: readonly EffectRow[] }): ReactNode {
  return (
    <dl className="effect wrap">
      {rows.map(({ label, text, kind }, at) => (
        <Fragment key={label + text}>
          {label !== rows[at - 1]?.label && <dt>{label}</dt>}
          <dd>{kind === "warning" ? <Warning>{text}</Warning> : text}</dd>
        </Fragment>
      ))}
    </dl>
  );
}
