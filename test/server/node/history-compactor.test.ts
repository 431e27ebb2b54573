import { expect, test, vi } from 'vitest';
import { limits } from '../../../src/base/index.ts';
import { diskValuesVersion } from '../../../src/core/tree/index.ts';
import { HistoryCompactor } from '../../../src/server/node/writes/history-compactor.ts';
import { del, EtcdDriver, put, txn } from '../../core/tree/etcd/support.ts';
import { componentsWith } from './support.ts';

test('on a full disk, a large delete leaves the history without a further write', ({
  onTestFinished,
}) => {
  const spy = vi.spyOn(limits, 'etcdHistoryBytesOnFullDisk', 'get').mockReturnValue(5000);
  onTestFinished(() => spy.mockRestore());
  const tree = new EtcdDriver({ version: diskValuesVersion });
  tree.act(txn(...[...'abc'].map((key) => put(key, 'x'.repeat(5000)))));
  tree.act(txn(del('a', 'c')));
  const compactor = new HistoryCompactor(
    componentsWith({
      applier: tree,
      raft: { role: 'leader' },
      diskSpace: { isFull: true },
      quota: { clusterQuotas: [] },
      owner: { propose: ({ command, waiter }) => waiter.onApplied(tree.act(command.action)) },
    }),
  );
  for (let i = 0; i < 5; i++) compactor.compactIfNeeded();
  const { compactRevision, history, keys, revision } = tree.etcd;
  expect([history.bytes, keys.size, revision, compactRevision]).toEqual([0, 1, 4, 4]);
});

test.each([
  ['after a later write', diskValuesVersion, 1],
  ['before the upgrade is finished', diskValuesVersion - 1, 2],
])('the history is not dropped %s', (_, version, revision) => {
  const tree = new EtcdDriver({ version });
  tree.act(txn(put('a')));
  tree.command({ kind: 'etcd', action: { kind: 'dropHistory', revision } });
  expect([tree.etcd.revision, tree.etcd.compactRevision]).toEqual([2, 0]);
});
