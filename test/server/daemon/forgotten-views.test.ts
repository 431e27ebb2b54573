import { expect, onTestFinished, test, vi } from 'vitest';
import { del, put } from '../../../src/client/connect/index.ts';
import { Node } from '../../../src/server/node/node.ts';
import { measureMemory } from '../../support/heap.ts';
import { until } from '../../support/until.ts';
import { TestNodes } from './support/test-nodes.ts';

test('a running node detaches the current and the past views that it has handed out @slow', async () => {
  const nodes = new TestNodes();
  onTestFinished(() => nodes.end());
  const spy = vi.spyOn(Node.prototype, 'view');
  const client = await nodes.client(await nodes.start('0', { historyRevisions: 100 }));
  const node = spy.mock.contexts.at(-1);
  spy.mockRestore();
  const revision = await client.set('/a', 'first');
  await client.set('/a', 'second');
  const views = [node.viewAt(revision), node.view()];
  for (let i = 0; i < 40; i++) {
    const paths = Array.from({ length: 50 }, (_, j) => `/${i}/${j}`);
    await client.transact({
      ifTrue: [put('/a', ''), ...paths.flatMap((at) => [put(at, ''), del(at)])],
    });
  }
  const isDetached = ({ files }) => files.native.laterWriteCount < 4000;
  await until(() => measureMemory().then(() => views.every(isDetached)), 'detached views', 500);
  expect(views.map(({ files }) => `${Buffer.from(files.get('/a').body)}`)).toEqual([
    'first',
    'second',
  ]);
});
