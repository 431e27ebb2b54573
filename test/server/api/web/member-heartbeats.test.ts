import { expect, test } from 'vitest';
import { revision } from '../../../../src/base/index.ts';
import { MemberHeartbeats } from '../../../../src/server/api/web/live-view.ts';
import { idOf } from '../../../support/cluster.ts';
import { FakeNode } from '../rpc/support/fake-node.ts';

const id = idOf('B');

test('a member with nothing new to report is never overdue', () => {
  const node = new FakeNode();
  const heartbeats = new MemberHeartbeats();
  const observe = (nowMs: number, work: number) => {
    heartbeats.updateFromAppliedFiles(node.view(), revision(work), [id], nowMs);
    return heartbeats.get(id, nowMs);
  };
  const say = () => node.set(`/ctl/node/${id}/applied`, String(node.state.revision));
  node.set('/a', 'x');
  say();
  expect(observe(0, 1)).toEqual({ ageMs: 0, overdueMs: 0 });
  node.set('/a', 'y');
  observe(500, 3);
  say();
  observe(1500, 3);
  expect(observe(3_600_000, 3)).toEqual({ ageMs: 3_598_500, overdueMs: 0 });
  node.set('/a', 'z');
  expect(observe(3_600_100, 5)?.overdueMs).toBe(0);
  // The previous report took one second.
  expect(observe(3_606_100, 5)?.overdueMs).toBe(5000);
});
