import { expect, test, vi } from 'vitest';
import { createEnabledNode, FakeEtcd } from './fake-server.ts';

test('serves nothing from a partly replayed state, but stale reads after losing the leader later', () => {
  const etcd = new FakeEtcd({}, Object.assign(createEnabledNode(), { age: null }));
  const read = () => etcd.call('range', { key: 'a', serializable: true }).status;
  const opened = vi.fn();
  etcd.etcd.startupGate.onOpen(opened);
  etcd.clock.pass(1000);
  expect(read()).toContain('has not caught up');
  expect(opened).not.toHaveBeenCalled();
  etcd.node.age = 0;
  etcd.clock.pass(1000);
  expect(opened).toHaveBeenCalledTimes(1);
  etcd.node.age = null;
  expect(read()).toBe('ok');
});
