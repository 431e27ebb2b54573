import { bootNumber, soleMembership, term, unlimitedBudget } from '../../../src/base/index.ts';
import type { SnapshotMeta } from '../../../src/core/raft/index.ts';
import { apply, emptyTree, type TreeState } from '../../../src/core/tree/index.ts';
import { Counters } from '../../../src/server/node/counters.ts';
import { EntryValues } from '../../../src/server/node/values/entry-values.ts';
import { Values } from '../../../src/server/values/index.ts';
import { idOf, pathOf } from '../../support/cluster.ts';
import { envelopeOf } from '../../support/envelope.ts';
import { silentLogger } from '../api/rpc/support/silent.ts';

/** Creates the dependencies of a component of node A, with the test's overrides. */
export const componentsWith = ({ owner = {}, options = {}, ...more }: Record<string, object>) =>
  ({
    id: idOf('A'),
    boot: bootNumber(1),
    options: { snapshotEveryBytes: 256, catchUpLogBytes: 0, requestTimeoutMs: 5000, ...options },
    owner: {
      queueRaftInput: () => {},
      wakeLoop: () => {},
      onFatalError: (error) => {
        throw error;
      },
      ...owner,
    },
    memory: unlimitedBudget,
    logger: silentLogger,
    counters: new Counters(),
    values: new Values(),
    logReplay: { isRunning: false },
    historySaver: { request: () => {} },
    valueMaintenance: { onSnapshotWritten: () => {} },
    entryValues: new EntryValues({ values: new Values() } as never),
    ...more,
  }) as never;

/** Creates a tree with `count` files of the given size. */
export function treeOf(count: number, bytes = 10): TreeState {
  let state = emptyTree();
  for (let i = 1; i <= count; i++) {
    const body = new Uint8Array(bytes).fill(i);
    const command = { kind: 'set', path: pathOf(`/f/${i}`), body, guard: -1 } as const;
    const envelope = envelopeOf(command, i);
    const position = { index: i, term: term(2), time: i };
    state = apply(state, { ...position, body: { kind: 'command', envelope } } as never).state;
  }
  return state;
}

export const metaOf = (state: TreeState): SnapshotMeta => ({
  index: state.appliedIndex,
  term: state.appliedTerm,
  time: state.clusterTime,
  membership: soleMembership(idOf('A'), 'a:1'),
  membershipAt: { index: 1, term: 1 } as never,
});
