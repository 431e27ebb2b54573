import { expect, test } from 'vitest';
import { limits } from '../../../../src/base/index.ts';
import { until } from '../../../support/until.ts';
import { frozenClock, realClock, ServedNode } from '../listeners/support/served.ts';
import { ResponseStream, sendRequest } from './support/request.ts';

const id = (revision: number) => `CCCCDDDDEEEEFFFF-1-${revision}`;
const set = (path: string, revision: number, body: string) => ({
  ...{ path, revision, event: 'set', body },
});

test('streams each change once as a JSON line, from now or from an id', async () => {
  const served = await ServedNode.open();
  served.node.set('/a/old', 'x');
  const watch = new ResponseStream(served, '/v1/watch?glob=/a/**');
  await until(() => served.node.watches.size === 1);
  served.node.set('/b', 'x');
  served.node.set('/a/new', 'line\n"quoted"');
  served.node.apply({ kind: 'delete', path: '/a/new' as never, guard: -1 });
  expect(await watch.has(2)).toEqual([
    { ...set('/a/new', 3, 'line\n"quoted"'), id: id(3) },
    { path: '/a/new', revision: 4, event: 'del', id: id(4) },
  ]);
  expect(watch.headers).toMatchObject({
    'content-type': 'application/x-ndjson',
    'x-accel-buffering': 'no',
  });
  const again = new ResponseStream(served, `/v1/watch?glob=/a/**&from=${id(3)}`);
  expect((await again.has(1))[0].revision).toBe(4);
  // A bare revision also works.
  expect((await new ResponseStream(served, '/v1/watch?from=1').has(3)).length).toBe(3);
  watch.leave();
  await until(() => served.node.watches.size === 2);
});

test('a watch started before the node joined its cluster gets valid ids', async () => {
  const served = await ServedNode.open();
  const { node } = served;
  const status = node.status.bind(node);
  node.status = () => ({ ...status(), lineage: null });
  const watch = new ResponseStream(served, '/v1/watch');
  await until(() => node.watches.size === 1);
  node.status = status;
  node.set('/a', 'x');
  expect((await watch.has(1))[0].id).toBe(id(1));
});

test('server-sent events start with an id, and Last-Event-ID overrides "from"', async () => {
  const served = await ServedNode.open();
  served.node.set('/a', 'one');
  const headers = { accept: 'text/event-stream' };
  const watch = new ResponseStream(served, '/v1/watch', headers);
  await until(() => watch.text !== '');
  expect(watch.headers['content-type']).toBe('text/event-stream');
  served.node.set('/a', 'two');
  await until(() => watch.text.includes('two'));
  const event = JSON.stringify(set('/a', 2, 'two'));
  expect(watch.text).toBe(`id: ${id(1)}\n\nid: ${id(2)}\ndata: ${event}\n\n`);
  served.node.set('/a', 'three');
  const more = { ...headers, 'last-event-id': id(2) };
  const again = new ResponseStream(served, `/v1/watch?from=${id(1)}`, more);
  await until(() => again.text !== '');
  expect(again.text).toContain('"revision":3');
  expect(again.text).not.toContain('"revision":2');
});

test('sends "forgotten" and all files if the id is compacted or from another cluster or epoch', async () => {
  const served = await ServedNode.open();
  for (const body of ['one', 'two']) served.node.set('/a', body);
  served.node.set('/b', 'x');
  served.node.forget(3);
  const all = [
    { event: 'forgotten', revision: 3, id: id(0) },
    set('/a', 2, 'two'),
    set('/b', 3, 'x'),
    { event: 'current', revision: 3, id: id(3) },
  ];
  // A compacted revision, another epoch, a future revision (so another cluster), and two ways to
  // request all files.
  for (const from of [id(1), 'CCCCDDDDEEEEFFFF-2ABC-2', '9', '0', id(0)]) {
    const watch = new ResponseStream(served, `/v1/watch?from=${from}`);
    expect(await watch.has(4), from).toEqual(all);
    watch.leave();
  }
  const events = { accept: 'text/event-stream', 'last-event-id': 'nonsense' };
  const watch = new ResponseStream(served, '/v1/watch', events);
  await until(() => watch.text.includes('event: current'));
  expect(watch.text).toMatch(/^event: forgotten\nid: \S+-0\ndata: .*\n\ndata: .*"\/a"/);
  served.node.set('/a', 'three');
  await until(() => watch.text.includes('three'));
  expect((await sendRequest(served, 'GET /v1/watch?from=nonsense')).status).toBe(400);
});

test('a long poll with "wait" responds once: with missed changes, with the next change, or on timeout', async () => {
  const served = await ServedNode.open();
  served.node.set('/a', 'one');
  const values = async (query: string) =>
    (await sendRequest(served, `GET /v1/watch?${query}`)).text
      .trimEnd()
      .split('\n')
      .map((line) => JSON.parse(line));
  expect(await values(`from=${id(0)}&wait=30s`)).toHaveLength(3);
  expect(await values('wait=20ms')).toEqual([{ event: 'current', revision: 1, id: id(1) }]);
  const waiting = values(`from=${id(1)}&wait=30s`);
  await until(() => served.node.watches.size === 1);
  served.node.set('/a', 'two');
  served.node.set('/a', 'three');
  const [first, last] = await waiting;
  expect(first.revision).toBe(2);
  expect(last).toEqual({ event: 'current', revision: 2, id: id(2) });
  expect((await values(`from=${last.id}&wait=0`))[0].revision).toBe(3);
  expect(served.node.watches.size).toBe(0);
  for (const wait of ['301s', '-1s', 'x', '']) {
    expect((await sendRequest(served, `GET /v1/watch?wait=${wait}`)).status, wait).toBe(400);
  }
});

test('rejects an invalid glob and methods other than GET', async () => {
  const served = await ServedNode.open();
  const bad = await sendRequest(served, 'GET /v1/watch?glob=a');
  expect(bad.json).toMatchObject({ status: 400, code: 'ERR_BAD_GLOB' });
  expect((await sendRequest(served, 'GET /v1/watch?glob=a&from=0')).json).toEqual(bad.json);
  expect((await sendRequest(served, 'POST /v1/watch')).headers.allow).toBe('GET, OPTIONS');
});

test('applies backpressure to a client that does not read, without losing events', async () => {
  const served = await ServedNode.open();
  const socket = (await served.dial()).socket;
  socket.removeAllListeners('data');
  socket.pause();
  socket.write('GET /v1/watch HTTP/1.1\r\nhost: localhost\r\n\r\n');
  await until(() => served.node.watches.size === 1);
  let count = 0;
  for (; served.node.watches.size > 0; count++) {
    served.node.set('/a', 'x'.repeat(50_000));
    await new Promise((resolve) => setImmediate(resolve));
  }
  // From here on, the server stores only the position of the paused watch.
  for (let i = 0; i < 20; i++, count++) served.node.set('/a', 'later');
  let text = '';
  socket.on('data', (chunk: Buffer) => {
    text += chunk.toString();
  });
  socket.resume();
  await until(() => text.includes(`"revision":${count},`));
  const revisions = [...text.matchAll(/"revision":(\d+)/g)].map(([, digits]) => Number(digits));
  expect(revisions).toEqual(Array.from({ length: count }, (_, i) => i + 1));
});

test('keeps a slow reader, and disconnects a client that reads nothing for three heartbeats @slow', async () => {
  let beat = () => {};
  const clock = {
    ...realClock,
    after: (ms: number, then: () => void) => {
      if (ms !== limits.httpHeartbeatMs) return realClock.after(ms, then);
      beat = then;
      return { cancel: () => {} };
    },
  };
  const served = await ServedNode.open({ clock });
  const client = await served.dial();
  const { socket } = client;
  const [port] = served.server.clientPorts;
  const isFull = () =>
    [...(port?.listOpenConnections() ?? [])].some(({ report }) => report.unsentBytes > 0);
  // The kernel enlarges the buffers of a socket that is read, so no fixed amount is sure to fill them.
  const isFullOrWrite = () => {
    if (isFull()) return true;
    served.node.set('/a', 'x'.repeat(1_000_000));
    return false;
  };
  socket.removeAllListeners('data');
  socket.write('GET /v1/watch HTTP/1.1\r\nhost: localhost\r\n\r\n');
  await until(() => served.node.watches.size === 1);
  for (let round = 0; round < 4; round++) {
    socket.pause();
    await until(() => served.listener.connectionCount === 0 || isFullOrWrite());
    beat();
    socket.resume();
    await until(() => !isFull());
  }
  expect(served.listener.connectionCount).toBe(1);
  socket.pause();
  await until(() => {
    if (isFullOrWrite()) beat();
    return served.node.watches.size === 0 && served.listener.connectionCount === 0;
  });
});

test('ends watches with the reason when the node stops or its state has diverged', async () => {
  const served = await ServedNode.open({ clock: frozenClock });
  const first = new ResponseStream(served, '/v1/watch');
  await until(() => served.node.watches.size === 1);
  served.node.diverge();
  expect(await first.has(1)).toMatchObject([{ event: 'end', code: 'ERR_CONDEMNED' }]);
  // A browser reconnects only after an event-stream response.
  const headers = { accept: 'text/event-stream' };
  const [plain, events] = [
    await sendRequest(served, 'GET /v1/watch'),
    await sendRequest(served, 'GET /v1/watch', { headers }),
  ];
  expect([plain.status, events.status]).toEqual([503, 200]);
  expect(events.text).toMatch(/^event: end\ndata: \{.*"ERR_CONDEMNED".*\}\n\n$/);
  served.node.isDiverged = false;
  const second = new ResponseStream(served, '/v1/watch');
  await until(() => served.node.watches.size === 1);
  await served.listener.stop();
  expect(await second.has(1)).toMatchObject([{ event: 'end', code: 'ERR_STOPPED' }]);
});
