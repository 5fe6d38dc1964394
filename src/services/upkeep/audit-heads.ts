// How far the audit trails of the nodes have come, committed by the region: a trail that was cut or
// replaced on one node is given away by what all the others know.
import { hex } from "../../base/bytes.ts";
import { epochMs } from "../../base/ids.ts";
import { recordTables } from "../../storage/codecs/record-table.ts";
import { changeRecords } from "../change-records.ts";
import { requireAllowedNow, type Handler, type Handlers } from "../operation-call.ts";
import { requireOwner } from "../node-caller.ts";

const { auditHead: heads } = recordTables;

/** A node begins a trail when its files are gone: there are as many as that ever happened. */
const mostHeads = 400;

/** No wire has this operation. A node tells of its own trail, and a head never goes back. */
const noteAuditHead: Handler<"NoteAuditHead"> = async (call, { chainId, seq, hash }) => {
  // A chain is named after the node whose it is.
  const nodeId = chainId.slice(0, chainId.indexOf("/"));
  requireOwner(call, "NoteAuditHead", { owner: nodeId, resource: chainId });
  const notedAt = call.parts.clock.now();
  await changeRecords(call, (records) => {
    if ((records.get(heads, chainId)?.seq ?? 0) >= seq) return;
    records.put(heads, chainId, { nodeId, chainId, seq, hash, notedAt });
  });
  return {};
};

const listAuditHeads: Handler<"ListAuditHeads"> = async (call) => {
  await requireAllowedNow(call, "ListAuditHeads", undefined);
  const range = { table: heads.name, prefix: "", after: undefined, limit: mostHeads };
  const found = await call.parts.group.view.records(range);
  return {
    publicKey: hex(call.keyring.auditSigner.publicKey),
    heads: found.map(({ content }) => {
      const { notedAt, ...head } = heads.decode(content);
      return { ...head, notedAt: epochMs(notedAt) };
    }),
  };
};

export const auditHeadHandlers: Handlers = {
  NoteAuditHead: noteAuditHead,
  ListAuditHeads: listAuditHeads,
};
