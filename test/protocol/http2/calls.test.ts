import { describe, expect, test } from 'vitest';
import { limits } from '../../../src/base/index.ts';
import {
  ACK,
  block,
  CONTINUATION,
  connect,
  DATA,
  data,
  END,
  END_HEADERS,
  frame,
  grpcFields,
  HAS_PRIORITY,
  HEADERS,
  headers,
  join,
  literal,
  message,
  openWindows,
  PADDED,
  PING,
  ping,
  preface,
  repeat,
  reset,
  setting,
  u32,
  windowUpdate,
} from './support.ts';

const ok = ':status=200 content-type=application/grpc';
const echo = ({ stream }, bytes) => stream.send(bytes);
const payloadOf = (frames, id) =>
  Buffer.concat(frames.filter((it) => it.type === DATA && it.id === id).map((it) => it.payload));

/** Returns a client with `count` open calls, on streams 1, 3 and so on, and their streams. */
function withCalls(count, ...before) {
  const client = connect();
  client.exchange(
    ...before,
    repeat(count, (i) => headers(2 * i + 1, grpcFields(), END)),
  );
  return [client, ...client.calls.map(({ stream }) => stream)];
}

describe('a call', () => {
  test('gets headers, messages and trailers in one chunk, after one wake-up', () => {
    const [client, stream] = withCalls(1);
    client.wakes = 0;
    stream.send(join('ab'));
    stream.send([join('c'), join(), join('d')]);
    stream.end(0);
    stream.send(join('late'));
    expect(client.wakes).toBe(1);
    expect(client.connection.takeOutput().map((chunk) => Buffer.from(chunk))).toEqual([
      join(
        frame(HEADERS, END_HEADERS, 1, 0x88, 0x0f, 0x10, 16, 'application/grpc'),
        frame(DATA, 0, 1, message('ab'), message('cd')),
        frame(HEADERS, END_HEADERS | END, 1, literal('grpc-status', '0')),
      ),
    ]);
    expect(client.connection).toMatchObject({ streamCount: 0, unsentBytes: 0, hasOutput: false });
  });

  test.each([
    ['etcdserver: no leader', 'etcdserver: no leader'],
    [' 100% é\r\n😀 ', '%20100%25 %C3%A9%0D%0A%F0%9F%98%80%20'],
    ['é'.repeat(5000), '%C3%A9'.repeat(682)],
  ])('fails with trailers only and an encoded message (%#)', (text, encoded) => {
    const [client, stream] = withCalls(1);
    stream.end(14, text);
    expect(client.read()).toEqual([`END 1 ${ok} grpc-status=14 grpc-message=${encoded}`]);
  });

  test('that ends early tells the client to stop sending, and gets no more events', () => {
    const client = connect({ onMessage: ({ stream }) => stream.end(0) });
    expect(client.exchange(headers(1), data(1, join(message('a'), message('b'))))).toEqual([
      `END 1 ${ok} grpc-status=0`,
      'RST 1 NO_ERROR',
    ]);
    expect(client.calls[0].events).toEqual(['a']);
  });

  test('is cancelled by a reset or a closed socket, which discards its output', () => {
    const [client, first, second] = withCalls(2);
    first.send(join('a'));
    expect(client.exchange(reset(1))).toEqual([]);
    second.send(join('b'));
    client.connection.close();
    expect(client.calls.map(({ events }) => events)).toEqual(Array(2).fill(['<end>', '<cancel>']));
    expect(client.connection).toMatchObject({ unsentBytes: 0, isFinished: true, error: null });
  });

  test.each([
    ['2H', 7_200_000],
    ['3M', 180_000],
    ['5S', 5000],
    ['7m', 7],
    ['4999001u', 5000],
    ['1n', 1],
    ['0m', 0],
    ['99999999H', 2 ** 31 - 1],
    [null, null],
  ])('has the timeout %s', (text, timeoutMs) => {
    const client = connect();
    client.send(headers(1, grpcFields({ 'grpc-timeout': text })));
    expect(client.calls[0].head).toMatchObject({ path: '/test.Service/Call', timeoutMs });
  });

  test.each([
    { ':authority': ' #initially=[a:1;b:2]\n' },
    { ':authority': null },
    { te: null },
    { 'content-type': 'application/grpc+proto' },
    { 'grpc-encoding': 'gzip' },
    { 'content-length': '6' },
  ])('is accepted with %j', (changes) => {
    const client = connect();
    client.send(headers(1, grpcFields(changes)), data(1, message('a'), END));
    expect(client.calls[0].events).toEqual(['a', '<end>']);
  });

  const tooMany = Object.fromEntries(Array.from({ length: 500 }, (_, i) => [`h${i}`, '']));
  test.each([
    [{ ':method': 'GET' }, ':status=405 grpc-status=13 allow=POST'],
    [{ ':method': 'CONNECT', ':path': null, ':scheme': null }, ':status=405'],
    [{ 'content-type': null }, ':status=415'],
    [{ 'content-type': 'application/grpc-web' }, ':status=415'],
    [tooMany, ':status=431 grpc-status=8'],
    ...['', '5', '5s', '-1S', '1.5S', '123456789n'].map((text) => [
      { 'grpc-timeout': text },
      `${ok} grpc-status=13`,
    ]),
  ])('does not start for invalid headers (%#)', (changes, response) => {
    const client = connect();
    const output = client.exchange(headers(1, grpcFields(changes)), data(1, message('a'), END));
    expect(output).toEqual([expect.stringContaining(`END 1 ${response}`)]);
    expect([client.calls.length, client.connection.streamCount]).toEqual([0, 0]);
  });

  test.each([
    ['compressed', join(1, u32(1), 'x'), '12 grpc-accept-encoding=identity'],
    ['wrongly flagged', join(2, u32(0)), '13'],
    ['truncated', message('abc').subarray(0, 7), '13'],
    ['oversized', message(Buffer.alloc(limits.grpcMessageBytesMax + 1)).subarray(0, 30_000), '8'],
  ])('fails alone if a message is %s', (_, bytes, status) => {
    const client = connect();
    const output = client.exchange(
      headers(1),
      data(1, bytes, END),
      headers(3),
      data(3, message('a')),
    );
    expect(output).toEqual([expect.stringContaining(`END 1 ${ok} grpc-status=${status} `)]);
    expect(client.calls.map(({ events }) => events)).toEqual([['<cancel>'], ['a']]);
    client.calls[0].stream.end(1);
    expect(client.connection).toMatchObject({ streamCount: 1, bufferedInputBytes: 0 });
  });
});

describe('input', () => {
  test('gives the same result wherever it is split', () => {
    const fields = block(grpcFields());
    const body = join(message('first'), message(''), message('x'.repeat(70)));
    const input = join(
      preface,
      setting(4, 1000),
      frame(HEADERS, PADDED | HAS_PRIORITY, 1, 2, u32(0), 9, fields.subarray(0, 20), 0, 0),
      frame(CONTINUATION, 0, 1),
      frame(CONTINUATION, END_HEADERS, 1, fields.subarray(20)),
      frame(DATA, PADDED, 1, 1, body.subarray(0, 3), 0),
      ping,
      headers(3),
      frame(DATA, 0, 1, body.subarray(3, 30)),
      data(3, message('other'), END),
      frame(DATA, 0, 1, body.subarray(30)),
      headers(1, [['a', 'b']], END),
    );
    function run(chunks) {
      const client = connect({ handshake: false, onMessage: echo });
      for (const chunk of chunks) client.send(chunk);
      return [
        client.calls.map(({ events }) => events),
        client.connection.bufferedInputBytes,
        client.read(),
      ];
    }
    const whole = run([input]);
    expect(whole.slice(0, 2)).toEqual([
      [
        ['first', '', 'x'.repeat(70), '<end>'],
        ['other', '<end>'],
      ],
      0,
    ]);
    expect(run([...input])).toEqual(whole);
    for (let at = 1; at < input.length; at++)
      expect(run([input.subarray(0, at), input.subarray(at)])).toEqual(whole);
  });

  test('gets a window for its whole message only once that is admitted', () => {
    let isAdmitted = false;
    const client = connect({ admit: () => isAdmitted });
    const bytes = message(Buffer.alloc(limits.grpcMessageBytesMax, 'abc'));
    const sent = limits.http2StreamWindowBytes;
    expect(client.exchange(headers(1), data(1, bytes.subarray(0, sent)))).toEqual([]);
    expect([client.connection.unadmittedInputBytes, client.connection.getSendProgress()]).toEqual([
      sent,
      null,
    ]);
    isAdmitted = true;
    client.calls[0].stream.resume();
    expect(client.read()).toEqual([`WINDOW 1 ${bytes.length}`, `WINDOW 0 ${bytes.length}`]);
    expect(client.connection.unadmittedInputBytes).toBe(0);
    client.send(data(1, bytes.subarray(sent)));
    expect(client.connection.bufferedInputBytes).toBe(0);
    expect(client.calls[0].events[0] === bytes.toString('latin1', 5)).toBe(true);
  });

  test('that waits shrinks the window of new streams, but not of established ones', () => {
    const client = connect({ admit: (length) => length < 100 });
    const start = message(Buffer.alloc(100_000)).subarray(0, limits.http2StreamWindowBytes);
    const ids = [3, 5, 7];
    client.exchange(headers(1), data(1, message('renew')));
    client.send(...ids.flatMap((id) => [headers(id), data(id, start)]));
    const { http2StreamWindowBytes: normal, http2ThrottledWindowBytes: throttled } = limits;
    const output = () => Buffer.concat(client.connection.takeOutput());
    expect(output()).toEqual(join(setting(4, throttled), windowUpdate(1, normal - throttled + 10)));
    client.send(...ids.map(reset));
    expect(output()).toEqual(setting(4, normal));
  });

  test('waits while its stream is paused, and other streams continue', () => {
    const client = connect({ onMessage: ({ stream }) => stream.pause() });
    client.send(
      headers(1),
      data(1, join(message('a'), message('b')), END),
      headers(3),
      data(3, message('c')),
    );
    const [{ stream, events }, other] = client.calls;
    expect([events, other.events, client.connection.hasPausedStream]).toEqual([['a'], ['c'], true]);
    stream.resume();
    expect(events).toEqual(['a', 'b']);
    stream.resume();
    other.stream.end(0);
    expect([events, client.connection.hasPausedStream]).toEqual([['a', 'b', '<end>'], false]);
  });

  test('of a paused stream is limited to its window, which reopens on resume', () => {
    const client = connect({ onOpen: ({ stream }) => stream.pause() });
    const window = message(Buffer.alloc(65_535 - 5));
    expect(client.exchange(headers(1), headers(3), data(1, window), data(3, window))).toEqual([
      'SETTINGS',
    ]);
    expect(client.connection.bufferedInputBytes).toBe(2 * window.length);
    expect(client.exchange(frame(DATA, PADDED, 3, 0))).toEqual(['RST 3 FLOW_CONTROL_ERROR']);
    client.calls[0].stream.resume();
    const shrunk = limits.http2StreamWindowBytes - limits.http2ThrottledWindowBytes;
    expect(client.read()).toEqual([`WINDOW 1 ${window.length + shrunk}`]);
  });

  test('on a closed stream returns the connection window', () => {
    const half = limits.http2ConnectionWindowBytes / 2;
    expect(connect().exchange(headers(1), reset(1), data(1, Buffer.alloc(half)))).toEqual([
      `WINDOW 0 ${half}`,
    ]);
  });
});

describe('output', () => {
  test('follows the stream window, which SETTINGS can make negative', () => {
    const [client, stream] = withCalls(1, setting(4, 3));
    stream.send(join('0123456789'));
    stream.end(0);
    expect(client.read()).toEqual([`HEADERS 1 ${ok}`, 'DATA 1 3']);
    expect(client.exchange(windowUpdate(1, 1), setting(4, 0))).toEqual(['ACK']);
    expect(client.exchange(windowUpdate(1, 3))).toEqual(['DATA 1 1']);
    expect(client.exchange(setting(4, 11))).toEqual(['ACK', 'DATA 1 11', 'END 1 grpc-status=0']);
  });

  test('follows the connection window, which trailers do not need', () => {
    const [client, first, second] = withCalls(2, setting(4, 2 ** 20));
    first.send(Buffer.alloc(70_000));
    expect(payloadOf(client.frames(), 1)).toHaveLength(65_535);
    expect(client.connection).toMatchObject({ hasOutput: false, unsentBytes: 70_005 - 65_535 });
    second.end(5);
    expect(client.read()).toEqual([`END 3 ${ok} grpc-status=5`]);
    expect(client.exchange(windowUpdate(0, 10))).toEqual(['DATA 1 10']);
  });

  test('stays intact if the window opens one byte at a time', () => {
    const [client, stream] = withCalls(1, setting(4, 0));
    const expected = join(message('a'.repeat(300)), message(''), message('bc'));
    for (const parts of [['a'.repeat(300)], [''], ['b', '', 'c']])
      stream.send(parts.map((it) => join(it)));
    const frames = [...expected].flatMap((_, i) => {
      client.send(windowUpdate(1, 1));
      if (i === 2) client.connection.checkBacklog(false);
      return client.frames();
    });
    expect(payloadOf(frames, 1)).toEqual(expected);
  });

  test('of a small call overtakes a 40 MB response', () => {
    const [client, large, small] = withCalls(2, openWindows);
    large.send(new Uint8Array(40_000_000));
    client.read(100_000);
    small.send(join('a'));
    small.end(0);
    expect(client.read(20_000)).toEqual([
      'DATA 1 16384',
      `HEADERS 3 ${ok}`,
      'DATA 3 6',
      'END 3 grpc-status=0',
      'DATA 1 16384',
    ]);
  });

  test('refers to a large shared message instead of copying it', () => {
    const [client, ...streams] = withCalls(3, openWindows);
    const shared = new Uint8Array(40_000);
    for (const stream of streams) stream.send([join('id'), shared]);
    const views = client.connection.takeOutput().filter(({ buffer }) => buffer === shared.buffer);
    expect(views.reduce((sum, { length }) => sum + length, 0)).toBe(3 * shared.length);
  });

  test('signals backpressure for each stream, and then one drain', () => {
    const [client, slow, other] = withCalls(2, windowUpdate(0, 2 ** 30));
    slow.send(new Uint8Array(2 * limits.unsentBytesMax));
    client.read();
    expect([slow.hasCapacity, other.hasCapacity, client.calls[0].events]).toEqual([
      false,
      true,
      ['<end>'],
    ]);
    client.send(windowUpdate(1, 2 ** 30));
    while (client.connection.hasOutput) client.connection.takeOutput(100_000);
    expect([slow.hasCapacity, client.calls[0].events]).toEqual([true, ['<end>', '<drain>']]);
  });

  test('confirms a smaller HPACK table once', () => {
    const [client, ...streams] = withCalls(2, setting(1, 0));
    for (const stream of streams) stream.end(0);
    expect(client.frames().map(({ payload }) => payload[0])).toEqual([0x20, 0x88]);
  });
});

test('a shutdown serves calls that were in transit, refuses later ones, and then finishes', () => {
  const client = connect();
  client.connection.shutdown();
  client.connection.shutdown();
  expect(client.read()).toEqual([`GOAWAY ${2 ** 31 - 1} NO_ERROR`, 'PING']);
  expect(
    client.exchange(headers(1, grpcFields(), END), frame(PING, ACK, 0, 'shutdown'), headers(3)),
  ).toEqual(['GOAWAY 1 NO_ERROR', 'RST 3 REFUSED_STREAM']);
  client.calls[0].stream.end(0);
  expect(client.connection.isFinished).toBe(false);
  expect(client.read()).toEqual([`END 1 ${ok} grpc-status=0`]);
  expect(client.connection).toMatchObject({ isFinished: true, error: null });
});
