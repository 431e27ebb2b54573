import type { BootNumber, Lineage, NodeId } from '../../base/index.ts';
import { formatEpoch, noBytes, sameLineage, tooOldAdvice } from '../../base/index.ts';
import type { PeerHello } from '../../protocol/index.ts';
import { peerProtocol, peerVersionFor } from '../../protocol/index.ts';

/** The facts about this node that go into its hello, the first message on a peer link. */
export type HelloSource = {
  readonly nodeId: NodeId;
  readonly boot: BootNumber;
  readonly address: string;
  readonly clusterName: string;
  readonly lineage: () => Lineage | null;
  /** Returns the cluster's behaviour version, as far as this node has applied the log. */
  readonly behaviourVersion: () => number;
};

/**
 * Creates this node's current hello message. The cluster's id and epoch may have become known since
 * the previous one.
 */
export const createHello = (source: HelloSource, nonce: Uint8Array): PeerHello => ({
  version: peerProtocol.newest,
  oldestVersion: peerVersionFor(source.behaviourVersion()),
  lineage: source.lineage(),
  clusterName: source.clusterName,
  nodeId: source.nodeId,
  boot: source.boot,
  address: source.address,
  secretHash: noBytes,
  nonce,
});

/**
 * Returns why two nodes cannot be peers, or `null` if they can. The reason names both values, so
 * that an operator can find the mistake. A joining node does not know its cluster's id and epoch
 * yet, so only its cluster name is checked.
 */
export function checkHellos(mine: PeerHello, theirs: PeerHello): string | null {
  if (theirs.version < peerProtocol.oldest)
    return `version: node ${theirs.nodeId} is too old; ${tooOldAdvice}`;
  if (theirs.oldestVersion > mine.version || theirs.version < mine.oldestVersion) {
    const theirRange = `${theirs.oldestVersion} to ${theirs.version}`;
    const versions = `version: peer speaks ${theirRange}, this node ${mine.oldestVersion} to ${mine.version}`;
    return `${versions}; upgrade the older node to the release of the newer one`;
  }
  if (theirs.clusterName !== mine.clusterName) {
    return `cluster name: peer has "${theirs.clusterName}", this node "${mine.clusterName}"`;
  }
  const lineage = checkLineages(mine, theirs);
  if (lineage !== null) return lineage;
  if (hasSecret(mine) === hasSecret(theirs)) return null;
  return hasSecret(mine) ? 'secret: peer has none, this node has one' : noSecretRefusal;
}

/** By this close reason, the dialler knows to try without its secret. */
export const noSecretRefusal = 'secret: peer has one, this node has none';

function checkLineages(mine: PeerHello, theirs: PeerHello): string | null {
  const [ours, other] = [mine.lineage, theirs.lineage];
  if (ours === null || other === null || sameLineage(ours, other)) return null;
  if (ours.clusterId !== other.clusterId) {
    return `cluster id: peer has ${other.clusterId}, this node ${ours.clusterId}`;
  }
  if (other.epoch === ours.epoch) {
    return `epoch: peer has ${formatEpoch(other)}, this node ${formatEpoch(ours)}`;
  }
  const [old, current] = other.epoch < ours.epoch ? [theirs, mine] : [mine, theirs];
  const epochs = `${old.nodeId} has ${old.lineage?.epoch}, ${current.nodeId} has ${current.lineage?.epoch}`;
  // Name the node explicitly: both ends log this, and emptying the wrong data directory would lose
  // the cluster. A close reason is limited to 123 bytes.
  return `epoch: ${epochs}; start ${old.nodeId} with an empty data directory`;
}

export const hasSecret = (hello: PeerHello): boolean => hello.nonce.length > 0;
