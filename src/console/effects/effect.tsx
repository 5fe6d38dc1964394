// What programs would get after a change, with the offer of shares and the question before harm.
import Alert from "@cloudscape-design/components/alert";
import Checkbox from "@cloudscape-design/components/checkbox";
import { Fragment, useEffect, useEffectEvent, useState, type ReactNode } from "react";
import type { Change } from "../../features/environments/shared/read-definitions.ts";
import {
  effectRows,
  findOverrideWord,
  needsConsent,
  sharesToOffer,
  type EffectRow,
  type EffectContext,
} from "../../features/environments/shared/effect.ts";
import { folderOf } from "../../contract/references.ts";
import type { BatchEffect } from "../../generated/public-contract.ts";
import { callDryRun, type RequestOf } from "../api.ts";
import type { Consent } from "../ui/consent.ts";
import { dryRunTimeoutMs } from "../ui/guarded-write.ts";
import { useShareOffer, type Offer } from "./share-offer.tsx";
import { TextField } from "../ui/fields.tsx";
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
  /** The harms that the user must accept. The break of a protected environment needs its name. */
  readonly asks?: readonly (keyof typeof waivers)[];
}

export interface ShownEffect {
  /** The batch's effect is absent until the dry run has succeeded. */
  readonly known: BatchEffect | undefined;
  readonly view: ReactNode;
  /** The breaks and lock-outs, which belong beside the button. */
  readonly question: ReactNode;
  /** Whether the dry run has ended, even by failing, and the user has accepted each harm. */
  readonly isCleared: boolean;
  /** Whether there is a break or a lock-out. The button that saves must then not be primary. */
  readonly isHarmful: boolean;
  /** The page passes this to `callWithGuard` or `useChange`. */
  readonly consent: Consent;
}

const waivers = {
  break: "Break these environments",
  "lock-out": "Accept that readers may be locked out",
};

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
  const { changes = [], own = foldersOf(changes), asks = ["break", "lock-out"] } = options;
  const outcome = useDryRun(options);
  const effect = options.known ?? outcome?.effect;
  const offer = useShareOffer(effect && !options.folder ? sharesToOffer(effect) : [], "unchecked");
  const context = { own, reviewed: options.reviewed, shares: offer.accepted };
  const rows = effect ? effectRows(effect, context) : [];
  const harms = rows.filter((row) => needsConsent([row]));
  const asked = asks.find((kind) => harms.some((row) => row.kind === kind));
  // A proposal changes nothing yet, so it is the approver who overrides protection.
  const mayOverride = effect !== undefined && asked === "break" && !options.folder;
  const word = mayOverride ? findOverrideWord(effect, context) : undefined;
  const { input, isAccepted } = useAcceptance(harms, asked, word);
  return {
    known: effect,
    view: viewOf(
      outcome,
      rows.filter((row) => !harms.includes(row)),
      offer,
    ),
    question: harms.length > 0 && (
      <div role="alert">
        <Alert type="warning">
          <div className="bounded" tabIndex={0}>
            <Effect rows={harms} />
          </div>
          {input}
        </Alert>
      </div>
    ),
    isCleared: outcome !== undefined && !offer.isLoading && (!asked || isAccepted),
    isHarmful: harms.length > 0,
    consent: {
      acceptsBreaks: asked === "break" && isAccepted,
      overridesProtection: word !== undefined && isAccepted,
      withShares: offer.share,
    },
  };
}

/**
 * The user accepts harms by typing `word` if there is one, and otherwise by checking a box. An
 * answer counts only for the harms that were on screen when the user gave it.
 */
function useAcceptance(
  harms: readonly EffectRow[],
  asked: keyof typeof waivers | undefined,
  word: string | undefined,
): { readonly input: ReactNode; readonly isAccepted: boolean } {
  const key = JSON.stringify([harms, word]);
  const [last, setLast] = useState<{ key: string; typed?: string; isChecked?: boolean }>();
  const { typed = "", isChecked = false } = last?.key === key ? last : {};
  if (word !== undefined) {
    const input = (
      <TextField
        label={`To override protection, type ${word}`}
        value={typed}
        onChange={(value) => {
          setLast({ key, typed: value });
        }}
      />
    );
    return { input, isAccepted: typed === word };
  }
  const input = asked && (
    <Checkbox
      checked={isChecked}
      onChange={({ detail }) => {
        setLast({ key, isChecked: detail.checked });
      }}
    >
      {waivers[asked]}
    </Checkbox>
  );
  return { input, isAccepted: isChecked };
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
