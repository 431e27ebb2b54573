import { expect, test } from 'vitest';
import { ClusterError, nodeId } from '../../../../src/base/index.ts';
import { emptyTree } from '../../../../src/core/tree/index.ts';
import { systemRandom } from '../../../../src/io/system/index.ts';
import { proposeBootstrap } from '../../../../src/server/lifecycle/bootstrap/bootstrap.ts';
import { FakeClock } from '../../../support/fake-clock.ts';

test('retries a synchronously rejected bootstrap after a delay, until the instance stops', async () => {
  const clock = new FakeClock();
  let proposals = 0;
  let isOver = false;
  const node = {
    id: nodeId('AAAAAAAAAAAAAAAA'),
    view: emptyTree,
    propose: ({ waiter: { onFailed } }) => {
      proposals++;
      onFailed(new ClusterError('ERR_STOPPED', 'its disk failed'));
    },
  };
  const env = { clock, random: systemRandom(), hostname: 'a' };
  const options = { clusterName: 'test', version: 'test', bootUri: null };
  proposeBootstrap(node as never, { env, options, address: 'a:1' } as never, () => isOver);
  expect(proposals).toBe(1);
  await clock.advance(1000);
  expect(proposals).toBeGreaterThan(5);
  expect(proposals).toBeLessThan(50);
  isOver = true;
  const before = proposals;
  await clock.advance(1000);
  expect(proposals).toBe(before);
});
