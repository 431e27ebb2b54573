import { expect, onTestFinished, test } from 'vitest';
import { put } from '../../../../src/client/index.ts';
import { useRealNode } from '../../../cli/real-node.ts';
import { until } from '../../../support/until.ts';
import { TestNodes } from '../../daemon/support/test-nodes.ts';
import { accessFile } from '../rpc/support/accounts.ts';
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

test('with transactions, a change of permissions lists the files again, also after resuming', async () => {
  const nodes = new TestNodes();
  onTestFinished(() => nodes.end());
  const secrets = { rw: 'operator', ro: '' };
  const { address } = await nodes.start('node', { dataDirectory: null, secrets });
  const operator = await nodes.clientWith({ addresses: [address], secret: secrets.rw });
  const allow = (glob) => operator.set('/ctl/access/app', accessFile({ read: [glob] }, 'app.x'));
  const change = () => operator.transact({ ifTrue: [put('/c/a', ''), put('/c/b', '')] });
  const open = (query) =>
    new ResponseStream({ port: Number(address.split(':')[1]) }, `/v1/watch?glob=/c/*&${query}`, {
      authorization: 'Bearer app.x',
    });
  const read = async (stream, count) =>
    (await stream.has(count)).map(({ code, event, path }) => path ?? code ?? event).join(' ');
  await allow('/c/**');
  await change();
  const live = open('transactions&from=0');
  const { id } = (await live.has(4))[3];
  await allow('/c/a');
  await change();
  expect(await read(live, 7)).toBe('forgotten /c/a /c/b current forgotten /c/a current');
  expect(await read(open(`transactions&from=${id}`), 3)).toBe('forgotten /c/a current');
  expect(await read(open(`from=${id}`), 1)).toBe('/c/a');
  expect(await read(open(`transactions&wait=0s&from=${live.values[6].id}`), 1)).toBe('current');
  await allow('/other');
  await change();
  expect(await read(live, 8)).toMatch(/current ERR_ACCESS_DENIED$/);
});
