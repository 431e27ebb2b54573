// The JSON format of /ctl/roster.
import {
  decodeText,
  isRecord,
  limits,
  type NodeId,
  parseNodeId,
  parseRecord,
  utf8,
} from '../../base/index.ts';
import { normalisePeerUrls } from './peer-urls.ts';

/** A member that was added or updated through the etcd API. */
export type RosterEntry = {
  readonly memberId: bigint;
  readonly peerUrls: readonly string[];
  /** `null` for a member that joined without a reservation. */
  readonly addedAs: 'voter' | 'learner' | null;
  /** `null` while the entry is a reservation. */
  readonly nodeId: NodeId | null;
  /**
   * The node's address when it got `peerUrls`, which are outdated once it moves elsewhere. A
   * reservation has one only if it is for a seed.
   */
  readonly addressWhenListed: string;
};

export type RosterContents = {
  readonly entries: readonly RosterEntry[];
  /** These nodes must leave the cluster, and never rejoin. Oldest first. */
  readonly removedNodeIds: readonly NodeId[];
  /** No new node may join at these addresses until they are added again. Oldest first. */
  readonly removedAddresses: readonly string[];
};

/** Nodes without a reservation can fill the cluster while all reservations are open. */
const entriesMax = 2 * limits.membersMax;

type StoredRoster = RosterContents & { readonly epoch: number };

export const formatRoster = (roster: RosterContents, epoch: number): Uint8Array =>
  utf8(
    JSON.stringify({
      epoch,
      entries: roster.entries.map((entry) => ({ ...entry, memberId: entry.memberId.toString(16) })),
      removedNodeIds: roster.removedNodeIds.slice(-limits.removedMembersMax),
      removedAddresses: roster.removedAddresses.slice(-limits.removedMembersMax),
    }),
  );

/** Skips whatever is malformed, because an operator can write anything to the file. */
export function parseRoster(body: Uint8Array | undefined): StoredRoster {
  const { entries, epoch, removedAddresses, removedNodeIds } =
    (body && parseRecord(decodeText(body) ?? '')) ?? {};
  return {
    epoch: typeof epoch === 'number' ? epoch : 0,
    entries: toList(entries, entriesMax).flatMap((entry) => parseEntry(entry) ?? []),
    removedNodeIds: toStrings(removedNodeIds, limits.removedMembersMax).flatMap(
      (id) => parseNodeId(id) ?? [],
    ),
    removedAddresses: toStrings(removedAddresses, limits.removedMembersMax),
  };
}

function parseEntry(value: unknown): RosterEntry | null {
  if (!isRecord(value)) return null;
  const { addedAs, addressWhenListed, memberId, nodeId, peerUrls: urls } = value;
  const peerUrls = normalisePeerUrls(toStrings(urls, limits.etcdPeerUrlsMax));
  if (peerUrls === null || typeof memberId !== 'string' || !/^[\da-f]{1,16}$/.test(memberId))
    return null;
  return {
    memberId: BigInt(`0x${memberId}`),
    peerUrls,
    addedAs: addedAs === 'voter' || addedAs === 'learner' ? addedAs : null,
    nodeId: typeof nodeId === 'string' ? parseNodeId(nodeId) : null,
    addressWhenListed: typeof addressWhenListed === 'string' ? addressWhenListed : '',
  };
}

const toList = (value: unknown, lengthMax: number): unknown[] =>
  Array.isArray(value) ? value.slice(0, lengthMax) : [];

const toStrings = (value: unknown, lengthMax: number): string[] =>
  toList(value, lengthMax).filter((item) => typeof item === 'string');
