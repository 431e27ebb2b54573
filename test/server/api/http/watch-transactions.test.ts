import { expect, test } from 'vitest';
import { put } from '../../../../src/client/index.ts';
import { useRealNode } from '../../../cli/real-node.ts';
import { until } from '../../../support/until.ts';
import { ResponseStream, sendRequest } from './support/request.ts';

const { address, client } = useRealNode();
const node = () => ({ port: Number(address().split(':')[1]) });
const write = (...paths: string[]) =>
  client().transact({ ifTrue: paths.map((path) => put(path, '')) });

test('with transactions, "current" ends each one, and only that line has an id', async () => {
  const url = `/v1/watch?glob=/a/*&transactions&from=${await client().revision()}`;
  const live = new ResponseStream(node(), url);
  await until(() => live.status === 200);
  await write('/a/user', '/a/password', '/other');
  await live.has(3);
  await write('/a/single');
  const lines = ['/a/user', '/a/password', 'current', '/a/single', 'current'];
  for (const stream of [live, new ResponseStream(node(), url)]) {
    const values = await stream.has(5);
    expect(values.map(({ event, path }) => path ?? event)).toEqual(lines);
    expect(values.map(({ id }) => id !== undefined)).toEqual(
      lines.map((line) => line === 'current'),
    );
  }
  const resumed = new ResponseStream(node(), '/v1/watch?glob=/a/*&transactions=true', {
    accept: 'text/event-stream',
    'last-event-id': live.values[2].id,
  });
  await until(() => resumed.text.includes('event: current'));
  expect(resumed.text).toMatch(/^data: \{"path":"\/a\/single".*\n\nevent: current\nid: /m);
  expect(resumed.text).not.toMatch(/password|^id: .*\ndata: \{"path"/m);
});

test('a long poll never ends within an entry, however large', async () => {
  const lease = await client().grant(60_000);
  await Promise.all(Array.from({ length: 300 }, (_, i) => client().set(`/b/${i}`, '', { lease })));
  const poll = async (from) =>
    (await sendRequest(node(), `GET /v1/watch?glob=/b/*&wait=60s&from=${from}`)).text
      .trim()
      .split('\n')
      .map((line) => JSON.parse(line));
  const from = await client().revision();
  const waiting = poll(from);
  await lease.release();
  const first = await waiting;
  await write('/b/later');
  for (const lines of [first, await poll(from)]) {
    expect(lines.filter(({ event }) => event === 'del')).toHaveLength(300);
    const all = [...lines, ...(lines.length === 301 ? await poll(lines.at(-1).id) : [])];
    expect(all.filter(({ event }) => event === 'set')).toHaveLength(1);
  }
});
