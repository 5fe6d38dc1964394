// What programs would get after a change, with the offer of shares and the question before harm.
import { codeOf } from "../ui/calls.ts";
import { ErrorAlert } from "../ui/states.tsx";
import { Fragment, useEffect, useEffectEvent, useState, type ReactNode } from "react";
import type { Change } from "../../features/environments/shared/read-definitions.ts";
import {
  effectRows,
  sharesToOffer,
  type EffectRow,
  type EffectContext,
} from "../../features/environments/shared/effect.ts";
import { findHazards } from "../../features/environments/shared/effect-hazards.ts";
import type { Hazard } from "../../contract/hazards.ts";
import { folderOf } from "../../contract/references.ts";
import type { BatchEffect } from "../../generated/public-contract.ts";
import { callDryRun, type RequestOf } from "../api.ts";
import type { Consent } from "../ui/consent.ts";
import { dryRunTimeoutMs } from "../ui/guarded-write.ts";
import { useShareOffer, type Offer } from "./share-offer.tsx";
import { HazardAlert, useHazards, type ShownHazards } from "./hazards.tsx";
import { Secondary, Warning } from "../ui/text.tsx";

interface Batch extends Pick<RequestOf<"ChangeSecrets">, "plainEnvironments"> {
  /** The changes to dry-run. The caller leaves out a batch that it knows would be denied. */
  readonly changes?: readonly Change[];
  /** The folder of a proposal. Its approver accepts the hazards, and is offered the shares. */
  readonly folder?: string | undefined;
}

interface Options extends Batch, Pick<EffectContext, "reviewed"> {
  /** An effect that the caller already has, in place of `changes`. */
  readonly known?: BatchEffect | undefined;
  /** The folders whose plain changes the caller shows itself. Default: those of `changes`. */
  readonly own?: readonly string[] | undefined;
  /** The page has found these itself, besides those of the effect. */
  readonly hazards?: readonly Hazard[] | undefined;
}

export interface ShownEffect extends ShownHazards {
  /** The batch's effect is absent until the dry run has succeeded. */
  readonly known: BatchEffect | undefined;
  readonly view: ReactNode;
  /** The page passes this to `callWithGuard` or `useChange`. */
  readonly consent: Consent;
}

export function foldersOf(changes: readonly Change[]): string[] {
  return changes.map(({ name }) => folderOf(name));
}

/** Returns undefined while it waits. A request has values, so it stays out of the query cache. */
function useDryRun({
  changes = [],
  plainEnvironments,
  folder,
}: Batch): { effect?: BatchEffect | undefined; error?: Error } | undefined {
  const request = { changes, plainEnvironments, withEffect: true };
  const key = changes.length === 0 ? undefined : JSON.stringify([request, folder]);
  const [last, setLast] = useState<ReturnType<typeof useDryRun> & { key: string }>();
  const dryRun = useEffectEvent(() => {
    const options = { signal: AbortSignal.timeout(dryRunTimeoutMs) };
    return folder === undefined
      ? callDryRun("ChangeSecrets", request, options)
      : callDryRun("CreateProposal", { ...request, folder, reason: "Dry run" }, options);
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

export function useBatchEffect(options: Options): ShownEffect {
  const { changes = [], own = foldersOf(changes), folder, reviewed } = options;
  const outcome = useDryRun(options);
  const effect = options.known ?? outcome?.effect;
  const offer = useShareOffer(effect && !folder ? sharesToOffer(effect) : [], "unchecked");
  const rows = effect ? effectRows(effect, { own, reviewed, shares: offer.accepted }) : [];
  const hazards = findHazards(effect, offer.accepted, options.hazards);
  const asked = useHazards(folder ? [] : hazards);
  const isHarmful = hazards.length > 0;
  return {
    known: effect,
    view: viewOf(outcome, rows, offer),
    question: folder && isHarmful ? <HazardAlert hazards={hazards} /> : asked.question,
    isCleared:
      outcome !== undefined && !isFinal(outcome.error) && !offer.isLoading && asked.isCleared,
    isHarmful,
    consent: { ...asked.consent, withShares: offer.share },
  };
}

/** Only an administrator can free a retired name, so the write would fail as its dry run has. */
function isFinal(error: Error | undefined): boolean {
  return codeOf(error) === "secret_retired";
}

function viewOf(
  outcome: ReturnType<typeof useDryRun>,
  rows: readonly EffectRow[],
  { inputs }: Offer,
): ReactNode {
  if (outcome === undefined) return <Secondary>Checking what programs will get</Secondary>;
  if (isFinal(outcome.error)) return <ErrorAlert error={outcome.error} />;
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
