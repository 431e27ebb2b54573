// Decides everything that a node does about a reverted data directory, its own or a peer's. Each fact is a flag or a
// name, so a test can enumerate them.
import { assert } from '../../../base/index.ts';
import { hasStopped, type OwnEntries, type Standing, standings } from './state.ts';

/** A peer has sent its start report on a new link. */
export type Handshake = {
  readonly kind: 'handshake';
  /** The peer knows a start of this node that its directory lacks. */
  readonly lacksOwnStart: boolean;
  /** This node knows a start of the peer that the peer's directory lacks. */
  readonly peerLacksStart: boolean;
  /** The log has this node as the only voter, but it has added others since. */
  readonly hasForgottenVoters: boolean;
  /** This node may have voted or acknowledged entries on its present directory, without the confirmation of all peers. */
  readonly hasRun: boolean;
  readonly hasPeerRun: boolean;
  readonly isPeerActive: boolean;
  readonly hasPeerStopped: boolean;
  /** This node serves, the peer is starting, and this node's voters can confirm or outnumber it. */
  readonly outranksPeer: boolean;
  /** Which side has a quorum, if the peer belongs to a separate copy of the cluster. */
  readonly quorum: 'activeRivals' | 'neither' | 'thisNodeAlone' | 'thisSide';
  /** The node that has a second process with its id linked to the other one. */
  readonly duplicate: 'peer' | 'thisNode' | null;
};

/** Time has passed for a node that is new, or waits for the confirmation of its start. */
export type Tick = {
  readonly kind: 'tick';
  /** The facts about another process with this node's id. */
  readonly duplicate: 'certain' | 'suspected' | null;
  /** The peers that have confirmed the start. With `noPeer`, this node is a quorum by itself. */
  readonly confirmers: 'noQuorum' | 'noPeer' | 'somePeers' | 'allPeers';
  /** For how long the others have been awaited since there was a quorum. */
  readonly waited: 'briefly' | 'forLinkedPeers' | 'forAnyPeer';
};

/** Raft could follow the other voters only by discarding entries. */
export type Conflict = {
  readonly kind: 'conflict';
  readonly entries: 'committed' | 'contested';
};

/** A node that has stopped asks how to continue. */
export type Recovery = {
  readonly kind: 'recovery';
  readonly duplicate: Tick['duplicate'];
  /** It is a member, and the intact voters have no quorum without it. */
  readonly isNeeded: boolean;
  readonly otherVoters: 'none' | 'unreported' | 'reported';
};

/** A node is about to set its data aside. */
export type Departure = {
  readonly kind: 'departure';
  readonly isContested: boolean;
  /** A member has reported, and no peer has shown a revert or a doubt about its log. */
  readonly arePeersIntact: boolean;
};

export type RevertEvent = Handshake | Tick | Conflict | Recovery | Departure;

export type StopCause =
  | 'lackedStart'
  | 'forgottenVoters'
  | 'duplicate'
  | 'separateCopies'
  | 'committedEntries'
  | 'contestedEntries';

/** A link with `separateCopies` is refused before its report counts for anything. */
export type LinkRefusal =
  | 'separateCopies'
  | 'peerLacksStart'
  | 'stopped'
  | 'duplicatePeer'
  | 'duplicateSelf'
  | 'peerStopped';

export type Decision = {
  readonly standing: Standing;
  /** Set if the node stops serving now. */
  readonly stopCause?: StopCause;
  /** The cluster may have lost acknowledged entries, so no node may discard any of its own. */
  readonly isFork?: boolean;
  readonly refusal?: LinkRefusal | null;
  /** The peer belongs to a separate copy of the cluster. */
  readonly isRival?: boolean;
  readonly recovery?:
    | 'yield'
    | 'awaitOriginal'
    | 'leave'
    | 'awaitOperator'
    | 'awaitVoters'
    | 'resume'
    | 'resumeWithoutLog';
  readonly ownEntries?: OwnEntries;
};

export function decide(standing: Standing, event: RevertEvent): Decision {
  const decision = dispatch(standing, event);
  assert(
    standings.indexOf(decision.standing) >= standings.indexOf(standing),
    'N5: a node must not return to an earlier standing',
  );
  return decision;
}

function dispatch(standing: Standing, event: RevertEvent): Decision {
  switch (event.kind) {
    case 'handshake':
      return onHandshake(standing, event);
    case 'tick':
      return onTick(standing, event);
    case 'conflict':
      return {
        standing: 'overruled',
        isFork: event.entries === 'committed',
        ...(!hasStopped(standing) && { stopCause: `${event.entries}Entries` }),
      };
    case 'recovery':
      return { standing, recovery: chooseRecovery(standing, event) };
    case 'departure':
      return { standing, ownEntries: judgeOwnEntries(standing, event) };
  }
}

const stop = (stopCause: StopCause): Decision => ({
  standing: stopCause === 'separateCopies' ? 'separated' : 'reverted',
  stopCause,
});

function onHandshake(standing: Standing, facts: Handshake): Decision {
  const { hasPeerRun, hasRun, lacksOwnStart, peerLacksStart } = facts;
  const isPeerAhead = facts.isPeerActive && standing === 'waiting';
  const isRival = !hasStopped(standing) && peerLacksStart && (lacksOwnStart || isPeerAhead);
  const side = hasStopped(standing) ? null : chooseSide(standing, facts, isRival);
  // A peer that is refused cannot overwrite this log.
  if (side === 'own') return { standing, isRival, refusal: 'separateCopies' };
  const cause = hasStopped(standing) ? null : findStopCause(facts, side);
  const next = cause === null ? { standing } : stop(cause);
  const refusal = findRefusal(next.standing, facts);
  assert(
    refusal !== null || !(lacksOwnStart || peerLacksStart),
    'N8: no link may be accepted while either end is reverted',
  );
  const isFork = (lacksOwnStart && hasRun) || (peerLacksStart && hasPeerRun);
  return { ...next, isFork, isRival, refusal };
}

/**
 * Decides which side prevails when copies of a cluster have run separately, so that both may hold acknowledged writes.
 * If the majority considered itself reverted, it would resume with suspect logs, and a single node with a higher term
 * would overwrite them. Returns `null` if the rules for a single revert apply.
 */
function chooseSide(
  standing: Standing,
  { lacksOwnStart, outranksPeer, quorum }: Handshake,
  isRival: boolean,
): 'own' | 'rivals' | null {
  if (!isRival) return lacksOwnStart && outranksPeer ? 'own' : null;
  if (quorum === 'activeRivals') return 'rivals';
  if (standing === 'active') return 'own';
  if (quorum === 'neither') return 'rivals';
  if (!lacksOwnStart) return null;
  return quorum === 'thisNodeAlone' ? 'rivals' : 'own';
}

function findStopCause(facts: Handshake, side: 'rivals' | null): StopCause | null {
  if (side === 'rivals') return 'separateCopies';
  if (facts.lacksOwnStart) return 'lackedStart';
  return facts.hasForgottenVoters ? 'forgottenVoters' : null;
}

function findRefusal(standing: Standing, facts: Handshake): LinkRefusal | null {
  if (facts.peerLacksStart) return 'peerLacksStart';
  if (hasStopped(standing)) return 'stopped';
  if (facts.duplicate !== null)
    return facts.duplicate === 'peer' ? 'duplicatePeer' : 'duplicateSelf';
  return facts.hasPeerStopped ? 'peerStopped' : null;
}

function onTick(standing: Standing, { confirmers, duplicate, waited }: Tick): Decision {
  if (hasStopped(standing)) return { standing };
  if (duplicate === 'certain') return stop('duplicate');
  const hasWaited = {
    noQuorum: false,
    noPeer: waited === 'forAnyPeer',
    somePeers: waited !== 'briefly',
    allPeers: true,
  }[confirmers];
  return { standing: duplicate === null && hasWaited ? 'active' : standing };
}

function chooseRecovery(
  standing: Standing,
  { duplicate, isNeeded, otherVoters }: Recovery,
): NonNullable<Decision['recovery']> {
  if (duplicate !== null) return duplicate === 'certain' ? 'yield' : 'awaitOriginal';
  if (!isNeeded) return 'leave';
  if (otherVoters !== 'reported') return otherVoters === 'none' ? 'awaitOperator' : 'awaitVoters';
  return standing === 'overruled' ? 'resumeWithoutLog' : 'resume';
}

function judgeOwnEntries(standing: Standing, facts: Departure): OwnEntries {
  if (standing === 'separated' || standing === 'overruled') return 'otherHistory';
  if (facts.isContested) return 'contested';
  return facts.arePeersIntact ? 'continued' : 'unknown';
}
