import { expect, test } from 'vitest';
import { FakeEtcd } from './fake-server.ts';

test('the Health service reports changes, and needs no credentials', async () => {
  const etcd = new FakeEtcd({ secrets: { rw: 'w', ro: 'r' } });
  const watch = etcd.open('healthWatch');
  expect(etcd.open('healthCheck').responses).toEqual([{ status: 'SERVING' }]);
  etcd.apply({ kind: 'importBegin' });
  await etcd.clock.advance(1000);
  expect(etcd.open('healthCheck').responses).toEqual([{ status: 'NOT_SERVING' }]);
  expect(watch.responses).toEqual([{ status: 'SERVING' }, { status: 'NOT_SERVING' }]);
});

test('the Health service knows only the empty name', () => {
  const etcd = new FakeEtcd();
  expect(etcd.open('healthCheck', { service: 'x' }).code).toBe(5);
  expect(etcd.open('healthWatch', { service: 'x' })).toMatchObject({
    status: 'open',
    responses: [{ status: 'SERVICE_UNKNOWN' }],
  });
});
