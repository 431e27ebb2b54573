import { expect, it } from 'vitest';
import {
  InvalidResponse,
  ResponseParser,
} from '../../../../src/agent/gateway/proxy/response-parser.ts';
import { limits } from '../../../../src/base/index.ts';

function parse(text: string, step: number, isHead = false) {
  const seen = { body: '', used: 0 };
  const parser = new ResponseParser(
    {
      onInterim: () => {},
      onHead: (head) => Object.assign(seen, head),
      onBody: (bytes, start, end) => {
        seen.body += bytes.toString('latin1', start, end);
      },
    },
    isHead,
  );
  for (let at = 0; at < text.length; at += step) {
    const bytes = Buffer.from(text.slice(at, at + step), 'latin1');
    seen.used += parser.push(bytes, bytes.length);
  }
  return { ...seen, isDone: parser.isDone, trailers: parser.trailers };
}

const ok = 'HTTP/1.1 200 OK\r\n';
const chunked = `${ok}Transfer-Encoding: chunked\r\n\r\n`;
const long = 'x'.repeat(limits.proxyHeadBytesMax);

it.each([
  [`${ok}Content-Length: 2\r\n\r\nhi`, { body: 'hi', isPersistent: true }],
  [`${chunked}1;a=b\r\nh\r\n01\r\ni\r\n0\r\nA: b\r\n\r\n`, { body: 'hi', trailers: ['A', 'b'] }],
  [
    '\r\nHTTP/1.1 204\r\nA:\t\xc3\xa0 \r\n\r\n',
    { rawHeaders: ['A', '\xc3\xa0'], isPersistent: true },
  ],
  ['HTTP/1.1 304 x\r\nContent-Length: 4\r\n\r\n', { body: '', isPersistent: false }],
  ['HTTP/1.0 200 OK\r\nContent-Length: 0\r\n\r\n', { isPersistent: false }],
  [`${ok}Connection: a, Close\r\nContent-Length: 0\r\n\r\n`, { isPersistent: false }],
  [
    'HTTP/1.0 200 OK\r\nConnection: keep-alive\r\nTransfer-Encoding: chunked\r\n\r\n1\r\nh\r\n0\r\n\r\n',
    { body: 'h', isPersistent: false },
  ],
  [
    `${ok}${'Transfer-Encoding: chunked\r\n'.repeat(2)}\r\n1\r\nh\r\n0\r\n\r\n`,
    { body: 'h', isPersistent: false },
  ],
])('finds the end of %j', (text, expected) => {
  for (const step of [1, 7, 1000]) {
    expect(parse(`${text}next`, step)).toMatchObject({
      ...expected,
      isDone: true,
      used: text.length,
    });
  }
});

it.each([
  ['another version', 'HTTP/2.0 200 OK\r\n'],
  ['a status below 100', 'HTTP/1.1 099 OK\r\n'],
  ['a bare LF', `${ok}A: b\n`],
  ['a bare CR', `${ok}A: b\rC: d\r\n`],
  ['a NUL', `${ok}A: \0\r\n`],
  ['a folded header', `${ok}A: b\r\n c\r\n`],
  ['a space before the colon', `${ok}Content-Length : 1\r\n`],
  ['a signed length', `${ok}Content-Length: +1\r\n\r\n`],
  ['two lengths', `${ok}Content-Length: 1\r\nContent-Length: 1\r\n\r\n`],
  ['a length with a coding', `${ok}Content-Length: 1\r\nTransfer-Encoding: chunked\r\n\r\n`],
  ['a coding after chunked', `${ok}Transfer-Encoding: chunked, gzip\r\n\r\n`],
  ['an empty coding', `${ok}Transfer-Encoding:\r\n\r\n`],
  ['a chunk size with 0x', `${chunked}0x1\r\n`],
  ['a huge chunk size', `${chunked}${'f'.repeat(16)}\r\n`],
  ['a chunk that exceeds its size', `${chunked}1\r\nab\r\n`],
  ['an endless chunk extension', `${chunked}1;${long}`],
  ['endless trailers', `${chunked}0\r\nA: ${long}`],
])('rejects %s', (_, text) => {
  for (const step of [5, text.length]) expect(() => parse(text, step)).toThrow(InvalidResponse);
});
