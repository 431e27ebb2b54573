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
  GOAWAY,
  grpcFields,
  HAS_PRIORITY,
  HEADERS,
  headers,
  join,
  literal,
  message,
  PADDED,
  PING,
  PRIORITY,
  PUSH,
  ping,
  preface,
  RST,
  repeat,
  reset,
  SETTINGS,
  setting,
  u32,
  WINDOW,
  windowUpdate,
} from './support.ts';

const zeros = (count) => Buffer.alloc(count);
const openBlock = frame(HEADERS, 0, 3, block(grpcFields()));
const flood = (bytes) => repeat(limits.http2EmptyFramesMax + 1, () => bytes);

// In every case, stream 1 is open beforehand.
const connectionErrors = {
  PROTOCOL_ERROR: {
    'DATA on stream 0': frame(DATA, 0, 0, 'x'),
    'DATA on an idle stream': frame(DATA, 0, 3, 'x'),
    'DATA with too much padding': frame(DATA, PADDED, 1, 2, 'x'),
    'HEADERS on stream 0': headers(0),
    'HEADERS on an even stream': headers(2),
    'HEADERS with too much padding': frame(HEADERS, PADDED | END_HEADERS, 3, 2, 0x83),
    'HEADERS that depend on their own stream': frame(
      HEADERS,
      HAS_PRIORITY | END_HEADERS,
      3,
      u32(3),
      0,
    ),
    'a decreasing stream id': join(headers(5), headers(3)),
    'a reused stream id': join(headers(3), reset(3), headers(3)),
    'PRIORITY on stream 0': frame(PRIORITY, 0, 0, u32(1), 0),
    'PRIORITY that depends on its own stream': frame(PRIORITY, 0, 1, u32(1), 0),
    'RST_STREAM on stream 0': reset(0),
    'RST_STREAM on an idle stream': reset(3),
    'RST_STREAM on an even stream': join(headers(3), reset(2)),
    'SETTINGS on a stream': frame(SETTINGS, 0, 1),
    'ENABLE_PUSH of 2': setting(2, 2),
    'too small a MAX_FRAME_SIZE': setting(5, 16_383),
    'too large a MAX_FRAME_SIZE': setting(5, 2 ** 24),
    PUSH_PROMISE: frame(PUSH, END_HEADERS, 1, u32(2)),
    'PING on a stream': frame(PING, 0, 1, zeros(8)),
    'GOAWAY on a stream': frame(GOAWAY, 0, 1, zeros(8)),
    'WINDOW_UPDATE of 0': windowUpdate(0, 0),
    'WINDOW_UPDATE on an idle stream': windowUpdate(3, 1),
    'CONTINUATION without HEADERS': frame(CONTINUATION, END_HEADERS, 1),
    'CONTINUATION on another stream': join(openBlock, frame(CONTINUATION, END_HEADERS, 1)),
    'PING inside a header block': join(openBlock, ping),
    'an unknown frame inside a header block': join(openBlock, frame(99, 0, 3)),
  },
  FRAME_SIZE_ERROR: {
    'the header of an oversized frame': frame(DATA, 0, 1, zeros(16_385)).subarray(0, 9),
    'padded DATA without a pad length': frame(DATA, PADDED, 1),
    'HEADERS with a truncated priority': frame(HEADERS, HAS_PRIORITY, 3, zeros(4)),
    'short PRIORITY': frame(PRIORITY, 0, 1, zeros(4)),
    'short RST_STREAM': frame(RST, 0, 1, zeros(3)),
    'short SETTINGS': frame(SETTINGS, 0, 0, zeros(5)),
    'a SETTINGS acknowledgement with a payload': frame(SETTINGS, ACK, 0, zeros(6)),
    'long PING': frame(PING, 0, 0, zeros(9)),
    'short GOAWAY': frame(GOAWAY, 0, 0, zeros(7)),
    'long WINDOW_UPDATE': frame(WINDOW, 0, 0, u32(1), 0),
  },
  FLOW_CONTROL_ERROR: {
    'an overflow of the connection window': windowUpdate(0, 2 ** 31 - 65_535),
    'too large an INITIAL_WINDOW_SIZE': setting(4, 2 ** 31),
    'SETTINGS that overflow a stream window': join(windowUpdate(1, 1), setting(4, 2 ** 31 - 1)),
  },
  COMPRESSION_ERROR: { 'an invalid header block': frame(HEADERS, END_HEADERS, 3, 0x80) },
  ENHANCE_YOUR_CALM: {
    'an endless header block': join(openBlock, frame(CONTINUATION, 0, 3, zeros(16_384))),
    'a flood of empty CONTINUATION': join(openBlock, flood(frame(CONTINUATION, 0, 3))),
    'a flood of empty DATA': flood(frame(DATA, 0, 1)),
    'a flood of padding': flood(frame(DATA, PADDED, 1, 1, 0)),
    'a flood of PRIORITY': flood(frame(PRIORITY, 0, 1, zeros(5))),
    'a flood of unknown frames': flood(frame(99, 0, 0)),
  },
};

describe.each(Object.entries(connectionErrors))('the connection ends with %s', (code, cases) => {
  test.each(Object.entries(cases))('after %s', (_, bytes) => {
    const client = connect();
    expect(client.exchange(headers(1), bytes).at(-1)).toMatch(new RegExp(`^GOAWAY \\d+ ${code}$`));
    expect(client.calls[0].events).toEqual(['<cancel>']);
    expect(client.connection).toMatchObject({
      isFinished: true,
      error: expect.any(String),
      bufferedInputBytes: 0,
      unsentBytes: 0,
    });
    expect(client.exchange(ping)).toEqual([]);
  });
});

test.each([
  ['an HTTP/1.1 request', 'GET / HTTP/1.1\r\n'],
  ['a first frame other than SETTINGS', join(preface, ping)],
  ['an acknowledgement as the first frame', join(preface, frame(SETTINGS, ACK, 0))],
])('the handshake fails for %s', (_, bytes) => {
  const client = connect({ handshake: false });
  expect(client.exchange(bytes).at(-1)).toBe('GOAWAY 0 PROTOCOL_ERROR');
  expect(client.connection).toMatchObject({ isEstablished: false, isFinished: true });
});

const withFields = (changes) => headers(1, grpcFields(changes));
const streamErrors = {
  PROTOCOL_ERROR: {
    'no :method': withFields({ ':method': null }),
    'no :scheme': withFields({ ':scheme': null }),
    'no :path': withFields({ ':path': null }),
    'an empty :path': withFields({ ':path': '' }),
    'a repeated pseudo-header': headers(1, [[':path', '/'], ...grpcFields()]),
    'a response pseudo-header': headers(1, [[':status', '200'], ...grpcFields()]),
    'a pseudo-header after a regular one': headers(1, [['a', 'b'], ...grpcFields()]),
    'an upper-case name': withFields({ Token: 'x' }),
    'an empty name': withFields({ '': 'x' }),
    'a colon in a name': withFields({ 'a:b': 'x' }),
    'a line break in a value': withFields({ token: 'a\r\nb' }),
    'a space before a value': withFields({ token: ' a' }),
    'a connection header': withFields({ connection: 'close' }),
    'te other than trailers': withFields({ te: 'gzip' }),
    'an invalid content-length': withFields({ 'content-length': '-1' }),
    'more data than content-length': join(
      withFields({ 'content-length': '4' }),
      data(1, message('')),
    ),
    'less data than content-length': join(
      withFields({ 'content-length': '6' }),
      data(1, message(''), END),
    ),
    'trailers without END_STREAM': join(headers(1), headers(1, [['a', 'b']])),
    'a pseudo-header in trailers': join(headers(1), headers(1, [[':path', '/']], END)),
    'WINDOW_UPDATE of 0': join(headers(1), windowUpdate(1, 0)),
  },
  STREAM_CLOSED: {
    'DATA after END_STREAM': join(headers(1, grpcFields(), END), frame(DATA, 0, 1, 'x')),
    'HEADERS after END_STREAM': join(headers(1, grpcFields(), END), headers(1)),
  },
  FLOW_CONTROL_ERROR: {
    'an overflow of its window': join(headers(1), windowUpdate(1, 2 ** 31 - 1)),
  },
};

describe.each(Object.entries(streamErrors))('only the stream ends with %s', (code, cases) => {
  test.each(Object.entries(cases))('after %s', (_, bytes) => {
    const client = connect();
    expect(client.exchange(bytes, headers(3), data(3, message('next')))).toEqual([`RST 1 ${code}`]);
    expect(client.calls.at(-1).events).toEqual(['next']);
  });
});

test.each([
  ['an unknown frame', frame(99, 0xff, 7, 'x'), []],
  ['an unknown setting', setting(99, 1), ['ACK']],
  ['PRIORITY on an idle stream', frame(PRIORITY, 0, 9, zeros(5)), []],
  ['an unsolicited PING acknowledgement', frame(PING, ACK, 0, 'shutdown'), []],
  ['unknown flags and the reserved bit', frame(PING, 0xfe, 2 ** 31, 'abcdefgh'), ['PONG abcdefgh']],
  ['GOAWAY', frame(GOAWAY, 0, 0, u32(0), u32(999), 'bye'), []],
  [
    'frames on a closed stream',
    join(
      headers(3),
      reset(3),
      reset(3),
      windowUpdate(3, 1),
      frame(DATA, 0, 3, 'x'),
      headers(3, [], END),
    ),
    [],
  ],
])('a call continues after %s', (_, bytes, output) => {
  const client = connect();
  expect(client.exchange(headers(1), bytes, data(1, message('a'), END))).toEqual(output);
  expect(client.calls[0].events).toEqual(['a', '<end>']);
});

describe('floods', () => {
  test('a reset stream counts against the limit until its call ends', () => {
    const client = connect({ streamsMax: 2 });
    expect(client.exchange(headers(1), reset(1), headers(3), reset(3), headers(5))).toEqual([
      'RST 5 REFUSED_STREAM',
    ]);
    client.calls[0].stream.end(1);
    client.calls[0].stream.end(1);
    expect(client.exchange(headers(7), headers(9))).toEqual(['RST 9 REFUSED_STREAM']);
    expect(client.calls).toHaveLength(3);
  });

  test('the headers of a refused stream still update the HPACK table', () => {
    const client = connect({ streamsMax: 1 });
    client.exchange(
      headers(1),
      frame(HEADERS, END_HEADERS, 3, literal('token', 't', 0x40)),
      reset(1),
    );
    client.calls[0].stream.end(1);
    client.exchange(frame(HEADERS, END_HEADERS, 5, block(grpcFields()), 0x80 | 62));
    expect(client.calls[1].head.header('token')).toBe('t');
  });

  test.each([
    ['PING', ping],
    ['SETTINGS', frame(SETTINGS, 0, 0)],
  ])('%s is unlimited only while the client reads @slow', (_, bytes) => {
    const { connection } = connect();
    const burst = Buffer.alloc(bytes.length * 10_000, bytes);
    const count = Math.ceil(limits.http2ControlBytesMax / burst.length);
    for (let i = 0; i < count; i++) {
      connection.receive(burst);
      expect(connection.unsentBytes).toBe(burst.length);
      connection.takeOutput();
    }
    expect(connection.error).toBeNull();
    for (let i = 0; i < count; i++) connection.receive(burst);
    expect(connection.error).toMatch('has not read');
  });
});
