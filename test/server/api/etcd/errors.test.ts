import { expect, test } from 'vitest';
import { etcdErrors } from '../../../../src/protocol/etcd/index.ts';
import { toEtcdError } from '../../../../src/server/api/etcd/errors.ts';

// Clients take "no leader" to mean that the write had no effect, and may repeat it.
test('reports a write with an unknown outcome as timed out, whatever its code', () => {
  const convert = (code, effect) => toEtcdError({ code, effect, message: 'failed' });
  expect(convert('ERR_OUTCOME_UNKNOWN', 'unknown')).toBe(etcdErrors.timedOut);
  expect(convert('ERR_NO_LEADER', 'unknown')).toBe(etcdErrors.timedOut);
  expect(convert('ERR_NO_LEADER', 'none')).toBe(etcdErrors.noLeader);
});
