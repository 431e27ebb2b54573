import { assert, decodeText, encodeBase32, isMember, type NodeId } from '../../base/index.ts';
import { nodeFile, rosterFile } from '../paths/index.ts';
import type { Command, TreeState } from '../tree/index.ts';
import { toEtcdId } from './ids.ts';
import { listPeerAddresses } from './peer-urls.ts';
import type { SlotWrite } from './slots.ts';
import { formatRoster, parseRoster, type RosterContents, type RosterEntry } from './stored.ts';

export type Roster = RosterContents & {
  /** True if a node has taken a reservation, and the file does not say so yet. */
  readonly hasUnsavedJoins: boolean;
};

/**
 * Returns the roster without the entries of former members. A reservation goes to the learner at its
 * address as soon as that has joined, so that no client sees the node under another member id.
 */
export function readRoster(state: TreeState): Roster {
  const { files, lineage, membership } = state;
  const stored = parseRoster(files.get(rosterFile)?.body);
  // A new epoch keeps one node, whose removal may have been pending, and reuses the old addresses.
  const isOwnEpoch = stored.epoch === lineage?.epoch;
  const removedNodeIds = isOwnEpoch ? stored.removedNodeIds : [];
  const removedAddresses = isOwnEpoch ? stored.removedAddresses : [];
  const usedNodeIds = new Set([...removedNodeIds, ...stored.entries.map(({ nodeId }) => nodeId)]);
  const entries: RosterEntry[] = [];
  let hasUnsavedJoins = false;
  for (const entry of stored.entries) {
    const isCurrent = entry.nodeId === null ? isOwnEpoch : isMember(membership, entry.nodeId);
    if (!isCurrent || entries.some((other) => isSameMember(entry, other))) continue;
    const nodeId = entry.nodeId === null ? findJoiner(state, entry, usedNodeIds) : undefined;
    if (nodeId === undefined) {
      entries.push(entry);
      continue;
    }
    entries.push({ ...entry, nodeId, addressWhenListed: getAddress(state, nodeId) });
    usedNodeIds.add(nodeId);
    hasUnsavedJoins = true;
  }
  return { entries, removedNodeIds, removedAddresses, hasUnsavedJoins };
}

export const createReservation = (
  randomBytes: Uint8Array,
  peerUrls: readonly string[],
  addedAs: 'voter' | 'learner',
): RosterEntry => ({
  memberId: toEtcdId(encodeBase32(randomBytes)),
  peerUrls,
  addedAs,
  nodeId: null,
  addressWhenListed: '',
});

const isSameMember = (a: RosterEntry, b: RosterEntry): boolean =>
  a.memberId === b.memberId || (a.nodeId !== null && a.nodeId === b.nodeId);

function findJoiner(
  state: TreeState,
  { addressWhenListed, peerUrls }: RosterEntry,
  excluded: ReadonlySet<NodeId | null>,
): NodeId | undefined {
  const reserved = listPeerAddresses(peerUrls);
  const { learners, voters } = state.membership;
  // A late seed can be promoted before the cluster accepts the write that records its arrival.
  const seeds = voters.filter((id) => getAddress(state, id) === addressWhenListed);
  return [...seeds, ...learners].findLast((id) => {
    if (excluded.has(id)) return false;
    const published = listPeerAddresses(readPublishedLines(state, id, 'etcd-peer-urls'));
    return [getAddress(state, id), ...published].some((address) => reserved.includes(address));
  });
}

export const getAddress = ({ membership }: TreeState, id: NodeId): string =>
  membership.addresses.get(id)?.toLowerCase() ?? '';

export function readPublishedLines({ files }: TreeState, id: NodeId, name: string): string[] {
  const body = files.get(nodeFile(id, name))?.body;
  return ((body && decodeText(body)) ?? '').split('\n').filter(Boolean);
}

/** Creates a transaction that succeeds only if the roster and the written slots are still as in `state`. */
export function createRosterWrite(
  state: TreeState,
  roster: RosterContents,
  slotWrites: readonly SlotWrite[] = [],
): Command {
  assert(
    roster.entries.every((entry, i, all) => all.findIndex((it) => isSameMember(entry, it)) === i),
    'E4: a member id belongs to one node, and a node has one member id',
  );
  const body = formatRoster(roster, state.lineage?.epoch ?? 0);
  const ifTrue = [{ kind: 'set', path: rosterFile, body, guard: -1 } as const, ...slotWrites];
  const compares = ifTrue.map(({ path }) => {
    const revision = state.files.get(path)?.changed ?? 0;
    return { kind: 'changed', path, relation: 'equal', revision } as const;
  });
  return { kind: 'transaction', compares, ifTrue, ifFalse: [] };
}
