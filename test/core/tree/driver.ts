import { checkTree, checkTreeStep } from '../../../sim/checkers/tree/invariants.ts';
import {
  clusterId,
  clusterTime,
  emptyMembership,
  logIndex,
  type Membership,
  must,
  type NodeId,
  nodeId,
  sessionId,
  term,
  utf8,
} from '../../../src/base/index.ts';
import { type Path, path } from '../../../src/core/paths/index.ts';
import {
  type ApplyResult,
  type Authorship,
  apply,
  type Change,
  type Command,
  defaultTreeLimits,
  emptyTree,
  newestVersion,
  noAuthorship,
  type Reply,
  type TreeLimits,
  type TreeState,
} from '../../../src/core/tree/index.ts';
import { envelopeOf } from '../../support/envelope.ts';

/** Expands a short name to a node id: `A` becomes `AAAA...`. */
export const idOf = (name: string): NodeId => nodeId(name.padEnd(16, name.slice(-1)));

export type MembershipNames = {
  readonly voters: string;
  readonly outgoing?: string;
  readonly learners?: string;
  readonly learnersNext?: string;
  readonly parked?: string;
};

const idsOf = (names: string | undefined): NodeId[] => [...(names ?? '')].map(idOf);

/** Builds a membership from node letters, such as `{ voters: 'ABC', learners: 'D' }`. */
export function membershipOf(names: MembershipNames): Membership {
  const [voters, learners] = [idsOf(names.voters), idsOf(names.learners)];
  const learnersNext = idsOf(names.learnersNext);
  const outgoing = names.outgoing === undefined ? null : idsOf(names.outgoing);
  const all = [...voters, ...learners, ...learnersNext, ...(outgoing ?? [])];
  return {
    ...emptyMembership,
    voters,
    outgoing,
    learners,
    learnersNext,
    parked: idsOf(names.parked),
    addresses: new Map(all.map((id) => [id, `${id[0]}:1`])),
  };
}

/** Applies entries to a tree one at a time, and checks the invariants after each. */
export class Driver {
  state: TreeState;
  /** The term of subsequent entries. */
  term = term(1);
  readonly #checked: boolean;

  constructor(state: TreeState = emptyTree(), checked = true) {
    this.state = state;
    this.#checked = checked;
  }

  take(body: Change['body'], time = this.state.clusterTime as number): ApplyResult {
    const before = this.state;
    const applied = apply(before, {
      index: logIndex(before.appliedIndex + 1),
      term: this.term,
      time: clusterTime(time),
      body,
    });
    this.state = applied.state;
    checkTreeStep(before, applied.state);
    if (this.#checked) checkTree(applied.state);
    return applied;
  }

  /** The author and time of subsequent commands. */
  authorship: Authorship = noAuthorship;

  command(command: Command, time?: number): ApplyResult {
    const envelope = { ...envelopeOf(command), ...this.authorship };
    return this.take({ kind: 'command', envelope }, time);
  }

  /** Applies a command as a request in a session. */
  ask(command: Command, session: number, seq: number, ackedBelow = 1): Reply {
    const inSession = { session: sessionId(session), seq, ackedBelow };
    const envelope = { ...envelopeOf(command), ...inSession, ...this.authorship };
    return must(this.take({ kind: 'command', envelope }).reply, 'a command must have a reply');
  }

  set(at: string, body: string | Uint8Array = 'x', guard = -1): ApplyResult {
    const bytes = typeof body === 'string' ? utf8(body) : body;
    return this.command({ kind: 'set', path: path(at), body: bytes, guard });
  }

  delete(at: string, guard = -1): ApplyResult {
    return this.command({ kind: 'delete', path: path(at), guard });
  }

  members(names: MembershipNames): ApplyResult {
    return this.take({ kind: 'membership', membership: membershipOf(names) });
  }

  found(
    files: Readonly<Record<string, string>> = {},
    bounds: Partial<TreeLimits> = {},
    behaviourVersion = newestVersion,
  ) {
    return this.command({
      kind: 'found',
      lineage: lineageOf('C', 1),
      name: 'local',
      behaviourVersion,
      limits: { ...defaultTreeLimits, valueBytesMax: 1000, pathBytesMax: 100, ...bounds },
      files: Object.entries(files).map(([at, body]) => ({ path: path(at), body: utf8(body) })),
    });
  }

  publish(node: string, files: Readonly<Record<string, string>>): ApplyResult {
    const named = Object.entries(files).map(([name, body]) => ({ name, body: utf8(body) }));
    return this.command({ kind: 'publish', node: idOf(node), files: named });
  }
}

export const lineageOf = (name: string, epoch: number) => ({
  clusterId: clusterId(idOf(name)),
  epoch,
  epochId: '',
});

export const pathsOf = (state: TreeState): Path[] => [...state.files.entries()].map(([at]) => at);
