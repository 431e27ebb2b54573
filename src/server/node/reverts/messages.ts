import type { NodeId } from '../../../base/index.ts';
import type { LinkRefusal, StopCause } from './decide.ts';

export const stopReasons: Readonly<Record<StopCause, string>> = {
  lackedStart: 'this data directory is reverted: the node has run since the copy was made',
  forgottenVoters:
    'this data directory is reverted: the node has added other voters since the copy was made',
  duplicate: 'another node is running on a copy of this data directory',
  separateCopies:
    'this node and other members have run in separate copies of the cluster, and this data directory may hold acknowledged writes that they lack',
  committedEntries: 'the other voters have discarded entries that are committed on this node',
  contestedEntries:
    'a data directory was reverted, and the other voters may lack writes that this node has acknowledged',
};

/** These texts are sent to the peer, and keep the words of earlier releases. */
export function describeRefusal(refusal: LinkRefusal, peer: NodeId, lackedBoot?: number): string {
  const reasons: Record<LinkRefusal, string> = {
    separateCopies: `node ${peer} and this node have run in separate copies of the cluster`,
    peerLacksStart: `node ${peer} runs on an outdated copy, which lacks its start ${lackedBoot}`,
    stopped: 'this node runs on an outdated copy',
    duplicatePeer: `a duplicate of node ${peer} is already connected`,
    duplicateSelf: 'a duplicate of this node is already connected to the peer',
    peerStopped: `node ${peer} runs on an outdated copy`,
  };
  return `data directory: ${reasons[refusal]}`;
}
