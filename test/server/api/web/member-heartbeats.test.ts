import { expect, test } from 'vitest';
import { revision } from '../../../../src/base/index.ts';
import { MemberHeartbeats } from '../../../../src/server/api/web/member-heartbeats.ts';
import { idOf } from '../../../support/cluster.ts';
import { FakeNode } from '../rpc/support/fake-node.ts';

const id = idOf('B');

test('a member with nothing new to report is never overdue', () => {
  const node = new FakeNode();
  const pulses = new MemberHeartbeats();
  const look = (nowMs: number, work: number) => {
    pulses.poll(node.view(), revision(work), [id], nowMs);
    return pulses.get(id, nowMs);
  };
  const say = () => node.set(`/ctl/node/${id}/applied`, String(node.state.revision));
  node.set('/a', 'x');
  say();
  expect(look(0, 1)).toEqual({ sinceMs: 0, lateMs: 0 });
  node.set('/a', 'y');
  look(500, 3);
  say();
  look(1500, 3);
  expect(look(3_600_000, 3)).toEqual({ sinceMs: 3_598_500, lateMs: 0 });
  node.set('/a', 'z');
  expect(look(3_600_100, 5)?.lateMs).toBe(0);
  // The previous report took one second.
  expect(look(3_606_100, 5)?.lateMs).toBe(5000);
});
