import { expect, test } from 'vitest';
import { ClusterError, nodeId } from '../../../src/base/index.ts';
import { emptyTree } from '../../../src/core/tree/index.ts';
import { systemRandom } from '../../../src/io/system/index.ts';
import { found } from '../../../src/server/lifecycle/founding.ts';
import { FakeClock } from '../../support/fake-clock.ts';

test('retries a synchronously rejected bootstrap after a delay, until the instance stops', async () => {
  const clock = new FakeClock();
  let asked = 0;
  let isOver = false;
  const node = {
    id: nodeId('AAAAAAAAAAAAAAAA'),
    view: emptyTree,
    propose: (_, { failed }) => {
      asked++;
      failed(new ClusterError('ERR_STOPPED', 'its disk failed'));
    },
  };
  const world = { clock, random: systemRandom(), hostname: 'a' };
  const options = { clusterName: 'test', version: 'test', bootUri: null };
  found(node as never, { world, options, address: 'a:1' } as never, () => isOver);
  expect(asked).toBe(1);
  await clock.advance(1000);
  expect(asked).toBeGreaterThan(5);
  expect(asked).toBeLessThan(50);
  isOver = true;
  const before = asked;
  await clock.advance(1000);
  expect(asked).toBe(before);
});
