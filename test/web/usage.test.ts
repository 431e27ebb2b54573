import { afterEach, expect, test } from 'vitest';
import { TestNodes } from '../server/daemon/support/test-nodes.ts';
import { fetchReport } from './page-client.ts';

const nodes = new TestNodes();
afterEach(() => nodes.end());

test('shows the quota of a directory that has no file yet', async () => {
  const node = await nodes.start('a', { web: '127.0.0.1:0', isWebAddressExplicit: true });
  await (await nodes.client(node)).setJson('/ctl/quota/tenants/acme/.quota', { files: 10 });
  const report = await fetchReport(node.webAddress, { name: 'usage', subject: '/tenants' });
  expect(report).toMatchObject({ quotaCount: 1, total: { files: 0 } });
});
