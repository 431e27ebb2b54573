import { expect, test } from 'vitest';
import { limits } from '../../../src/base/index.ts';
import { RetentionCompactor } from '../../../src/server/autopilot/index.ts';
import { FakeClock } from '../../support/fake-clock.ts';

function start(retention) {
  const clock = new FakeClock();
  const etcd = { revision: 50, compactRevision: 0 };
  const raft = { leader: 'self' };
  const compactions = [];
  const propose = ({ command: { action } }) => {
    etcd.compactRevision = action.revision;
    compactions.push(action.revision);
  };
  const node = { view: () => ({ etcd }), status: () => ({ id: 'self', raft }), propose };
  new RetentionCompactor({ node, clock, retention }).start();
  return { clock, etcd, raft, compactions };
}

test('compacts only revisions that have reached the age, including time spent as a follower', () => {
  const { clock, etcd, raft, compactions } = start({ ageMs: 1000 });
  raft.leader = 'other';
  clock.pass(1500);
  expect(compactions).toEqual([]);
  raft.leader = 'self';
  etcd.revision = 60;
  clock.pass(1000);
  expect(compactions).toEqual([50]);
  clock.pass(200);
  expect(compactions).toEqual([50, 60]);
});

test('retains a number of revisions, and writes nothing while idle', () => {
  const { clock, etcd, compactions } = start({ revisionCount: 100 });
  clock.pass(limits.etcdRevisionCompactionMs);
  etcd.revision = 130;
  clock.pass(3 * limits.etcdRevisionCompactionMs);
  expect(compactions).toEqual([30]);
});
