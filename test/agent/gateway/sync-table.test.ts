import { expect, onTestFinished, test, vi } from 'vitest';
import { syncTable } from '../../../src/agent/gateway/sync-table.ts';
import { connect } from '../../../src/client/connect/index.ts';
import { accessFile } from '../../server/api/rpc/support/accounts.ts';
import { TestNodes } from '../../server/daemon/support/test-nodes.ts';
import { until } from '../../support/until.ts';
import { createTable } from './support/tables.ts';

test('confirms the table with a secret that may read only some services', async () => {
  const nodes = new TestNodes();
  onTestFinished(() => nodes.end());
  const secrets = { rw: 'operator', ro: '' };
  const { address } = await nodes.start('0', { dataDirectory: null, secrets });
  await using operator = await connect({ addresses: [address], secret: secrets.rw });
  const secret = 'app.secret';
  await operator.set(
    '/ctl/access/app',
    accessFile({ read: ['/service/web/**', '/route/**'] }, secret),
  );
  const { clock, table } = createTable(null);
  const stop = new AbortController();
  const syncing = syncTable(table, clock, { addresses: [address], secret }, stop.signal, () => {});
  await until(() => table.isLoaded);
  const confirm = vi.spyOn(table, 'markCurrentAt');
  await until(async () => {
    await clock.advance(2000);
    return confirm.mock.calls.length > 0;
  }, 'a later read has confirmed the table');
  stop.abort();
  await syncing;
  expect(confirm).toHaveBeenCalled();
});
