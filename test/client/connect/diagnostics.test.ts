import { subscribe, unsubscribe } from 'node:diagnostics_channel';
import { expect, onTestFinished, test } from 'vitest';
import { TestNodes } from '../../server/daemon/support/test-nodes.ts';
import { until } from '../../support/until.ts';

function record(name) {
  const messages = [];
  const listener = (message) => messages.push(message);
  subscribe(name, listener);
  onTestFinished(() => unsubscribe(name, listener));
  return messages;
}

test('publishes requests and connections on diagnostics channels', async () => {
  const testNodes = new TestNodes();
  onTestFinished(() => testNodes.end());
  const node = await testNodes.start('a');
  const connected = record('doozer:connected');
  const disconnected = record('doozer:disconnected');
  const client = await testNodes.client(node);
  const finished = record('tracing:doozer:request:asyncEnd');
  await client.namespace('/traced').set('/a', 'x');
  await client.get('/traced').catch(() => {});
  expect(finished.filter(({ path }) => path?.startsWith('/traced'))).toMatchObject([
    { kind: 'set', path: '/traced/a' },
    { kind: 'get', path: '/traced', error: { code: 'ERR_IS_DIRECTORY' } },
  ]);
  const { address } = await client.admin.status();
  expect(connected).toContainEqual({ address });
  await node.stop();
  await until(() => disconnected.some((message) => message.address === address));
});
