// @slow
import { afterEach, expect, it } from 'vitest';
import { holderProblems } from '../../../src/agent/run-state/index.ts';
import { connect } from '../../../src/client/connect/index.ts';
import { readClusterRunState } from '../../../src/operations/runs.ts';
import { TestNodes } from '../../server/daemon/support/test-nodes.ts';

const testNodes = new TestNodes();
afterEach(() => testNodes.end());

it('offers to give up unsaved changes only if their own machine is not starting with them', async () => {
  const node = await testNodes.start('0', { dataDirectory: null });
  const client = await connect({ addresses: [node.address] });
  const last = {
    ...{ format: 1, id: 'a', number: 1, version: 0, lineage: '', host: 'shop1', boot: '' },
    ...{ saves: {}, savedAtMs: null, end: 'unsaved' },
  };
  await client.set('/run/shop/data', '');
  await client.set('/run/shop/last', JSON.stringify(last));
  const offersChoice = async (holder, problem) => {
    await client.set('/run/shop/lock/1', `${holder} 100`);
    await client.set('/run/shop/status', problem);
    return (await readClusterRunState(client, 'shop')).choice !== undefined;
  };
  expect(await offersChoice('shop1', holderProblems.noData)).toBe(false);
  expect(await offersChoice('shop1', holderProblems.loadFails)).toBe(false);
  expect(await offersChoice('shop1', holderProblems.choice)).toBe(true);
  expect(await offersChoice('shop10', holderProblems.noData)).toBe(true);
  await client.close();
});
