// Encodes and decodes the replication state (placement) in a secret's row.
import { epochMs } from "../../../base/ids.ts";
import type {
  CopyTask,
  DocumentMark,
  Placement,
  RegionCopy,
  RetiredHolder,
} from "../../secrets/placement.ts";
import { counterOf, idOf, internal, MalformedBytesError, type Fields } from "./internal-codec.ts";

type Maybe<Field> = Field | null | undefined;
type TaskCode = NonNullable<Fields<"RegionCopyRow">["task"]>;

const taskCodes: Readonly<Record<CopyTask, TaskCode>> = {
  copy: internal.CopyTask.COPY_TASK_COPY,
  lead: internal.CopyTask.COPY_TASK_LEAD,
  remove: internal.CopyTask.COPY_TASK_REMOVE,
  release: internal.CopyTask.COPY_TASK_RELEASE,
};

export function placementTo(placement: Placement | undefined): Fields<"PlacementRow"> | undefined {
  if (placement === undefined) return undefined;
  return {
    mark: markTo(placement),
    family: placement.family,
    lineage: placement.lineage.map((mark) => markTo(mark)),
    copies: placement.copies.map(copyTo),
    supersededBy: placement.supersededBy && markTo(placement.supersededBy),
    ruleOrigin: placement.byRule?.origin,
    ruleRegions: placement.byRule && [...placement.byRule.regions],
    returned: placement.returned,
    began: placement.began,
    retired: placement.retired?.map((each) => ({ ...each, governs: [...each.governs] })),
  };
}

export function placementFrom(row: Maybe<Fields<"PlacementRow">>): Placement | undefined {
  if (!row) return undefined;
  const { epoch, home, grantedBy, generation } = markFrom(row.mark);
  return {
    epoch,
    home,
    grantedBy,
    generation,
    family: row.family ?? "",
    lineage: (row.lineage ?? []).map(markFrom),
    copies: (row.copies ?? []).map(copyFrom),
    ...(row.supersededBy && { supersededBy: markFrom(row.supersededBy) }),
    ...ruleReplicasFrom(row),
    ...(row.returned === true && { returned: true }),
    ...(row.began && { began: row.began }),
    ...(row.retired?.length && { retired: row.retired.map(retiredHolderFrom) }),
  };
}

function retiredHolderFrom(row: Fields<"RetiredHolderRow">): RetiredHolder {
  return {
    region: idOf(row.region, "a retired region"),
    hadSameKey: row.hadSameKey === true,
    governs: (row.governs ?? []).map((region) => idOf(region, "a governed region")),
  };
}

function ruleReplicasFrom(row: Fields<"PlacementRow">): Pick<Placement, "byRule"> {
  if (!row.ruleOrigin) return {};
  const regions = (row.ruleRegions ?? []).map((region) => idOf(region, "a rule's region"));
  return { byRule: { origin: idOf(row.ruleOrigin, "a rule's origin"), regions } };
}

export function markTo(mark: DocumentMark): Fields<"DocumentMark"> {
  const { epoch, home, grantedBy, generation } = mark;
  return { epoch, home, grantedBy, generation };
}

export function markFrom(field: Maybe<Fields<"DocumentMark">>): DocumentMark {
  return {
    epoch: counterOf(field?.epoch, "an epoch"),
    home: idOf(field?.home, "the primary region of a secret"),
    grantedBy: idOf(field?.grantedBy, "the region that assigned the primary"),
    generation: counterOf(field?.generation, "a generation"),
  };
}

function copyTo(copy: RegionCopy): Fields<"RegionCopyRow"> {
  const { region, task, kmsKeyId, overwrites, answered, failure, behindSince } = copy;
  return {
    region,
    task: taskCodes[task],
    kmsKeyId,
    overwrites,
    overwrittenBy: copy.overwrittenBy,
    answered: answered && markTo(answered),
    failure,
    behindSinceMs: behindSince,
    accessedDay: copy.accessedDay,
  };
}

function copyFrom(row: Fields<"RegionCopyRow">): RegionCopy {
  const { behindSinceMs, accessedDay } = row;
  return {
    region: idOf(row.region, "the region of a copy"),
    task: taskFrom(row.task),
    kmsKeyId: row.kmsKeyId ?? undefined,
    ...overwritingFrom(row),
    answered: row.answered ? markFrom(row.answered) : undefined,
    failure: row.failure ?? undefined,
    behindSince:
      behindSinceMs === null || behindSinceMs === undefined
        ? undefined
        : epochMs(counterOf(behindSinceMs, "the age of a copy")),
    ...(typeof accessedDay === "number" && { accessedDay }),
  };
}

function overwritingFrom({
  overwrites,
  overwrittenBy,
}: Fields<"RegionCopyRow">): Pick<RegionCopy, "overwrites" | "overwrittenBy"> {
  if (overwrites !== true) return {};
  return { overwrites, ...(typeof overwrittenBy === "string" && { overwrittenBy }) };
}

function taskFrom(code: Maybe<TaskCode>): CopyTask {
  const [task] = (Object.keys(taskCodes) as CopyTask[]).filter((each) => taskCodes[each] === code);
  if (task === undefined) {
    throw new MalformedBytesError("Cannot read a replica: its task is unknown");
  }
  return task;
}
