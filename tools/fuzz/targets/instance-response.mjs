// The responses that the gateway reads from instances.
import { validateHeaderName, validateHeaderValue } from 'node:http';
import { ensure, ensureEqual, unlessRejected } from '../check.mjs';
import { load } from '../load.mjs';
import { encodeText, mutateBytes } from '../mutate.mjs';
import { chunksOf } from '../random.mjs';

const { ResponseParser } = await load('agent/gateway/proxy/response-parser');

const seeds = [
  'HTTP/1.1 200 OK\r\nContent-Type: text/plain\r\nContent-Length: 5\r\n\r\nhello',
  'HTTP/1.1 200 OK\r\nTransfer-Encoding: gzip, chunked\r\n\r\n5;a=b\r\nhello\r\nA\r\n0123456789\r\n0\r\nX-Sum: 7\r\n\r\n',
  'HTTP/1.1 100 Continue\r\n\r\nHTTP/1.1 103 Early Hints\r\nLink: </a>\r\n\r\nHTTP/1.1 204\r\n\r\n',
  'HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n\r\nframes',
  'HTTP/1.0 200 OK\r\nConnection: keep-alive, X-Own\r\nX-Name:  é \r\n\r\nuntil the end',
  'HTTP/1.1 304 Not Modified\r\nContent-Length: 0\r\nConnection: close\r\n\r\n',
].map(encodeText);
const words = [
  ...['\r\n', '\r', '\n', ' ', '\t', ':', ',', ';', '0', 'f', 'chunked', '0\r\n\r\n', 'X: y\r\n'],
  ...['Content-Length: 5\r\n', 'Transfer-Encoding: chunked\r\n', 'Connection: a\r\n'],
];

/** Returns everything that the parser reports, or `null` if it rejects the input. */
function parse(chunks, isHead) {
  const seen = { interim: [], head: null, body: '', used: 0 };
  const listener = {
    onInterim: (response) => seen.interim.push(response),
    onHead: (response) => {
      ensure(seen.head === null, 'a request must get only one final response');
      seen.head = response;
    },
    onBody: (bytes, start, end) => {
      ensure(seen.head !== null && end > start, 'a piece of the body must follow the head');
      seen.body += bytes.toString('latin1', start, end);
    },
  };
  const parser = new ResponseParser(listener, isHead);
  return unlessRejected(['InvalidResponse'], () => {
    // The read buffer also holds stale bytes of other connections.
    for (const chunk of chunks) {
      seen.used += parser.push(Buffer.concat([chunk, Buffer.from('\r\n\r\n')]), chunk.length);
    }
    return { ...seen, isDone: parser.isDone, trailers: parser.isDone ? parser.trailers : [] };
  });
}

function formatFields(fields) {
  let text = '';
  for (let i = 0; i < fields.length; i += 2) {
    validateHeaderName(fields[i]);
    validateHeaderValue(fields[i], fields[i + 1]);
    text += `${fields[i]}: ${fields[i + 1]}\r\n`;
  }
  return `${text}\r\n`;
}

function checkComplete({ body, head, trailers }, isHead) {
  const hasBody = !isHead && ![101, 204, 304].includes(head.status);
  const isChunked = hasBody && head.transferCodings.length > 0;
  if (!isChunked)
    ensureEqual(body.length, hasBody ? head.contentLength : 0, 'the body must have its length');
  const chunk = body === '' ? '' : `${body.length.toString(16)}\r\n${body}\r\n`;
  const framed = isChunked ? `${chunk}0\r\n${formatFields(trailers)}` : body;
  const text = `HTTP/1.1 ${head.status} ${head.reasonPhrase}\r\n${formatFields(head.rawHeaders)}${framed}`;
  // The added spaces may push a head over the size limit.
  if (text.length > 30_000) return;
  const again = parse([Buffer.from(text, 'latin1'), seeds[0]], isHead);
  ensureEqual(
    [again?.head.rawHeaders, again?.body, again?.trailers, again?.used],
    [head.rawHeaders, body, trailers, text.length],
    'a response must survive a round trip, and end before the next one',
  );
}

export const parsers = [
  {
    name: 'response',
    generate: (random) => mutateBytes(random.pick(seeds), random, { seeds, words }),
    run(bytes, random) {
      const isHead = random.oneIn(8);
      const whole = parse([bytes], isHead);
      ensureEqual(parse(chunksOf(bytes, random), isHead), whole, 'chunking must change nothing');
      if (whole?.isDone) checkComplete(whole, isHead);
      return whole?.isDone === true;
    },
  },
];
