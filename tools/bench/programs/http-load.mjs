// A closed-loop HTTP load generator (docs/guides/http.md) with peerload's arguments and output.
// Each client has its own connection with one outstanding request. It uses raw sockets to keep its
// own CPU usage low. With `post=1`, writes use POST instead of PUT. With `reconnect=1`, each
// request has a new connection. With `cookies=1`, each connection returns the last cookie that it got.
import { connect } from 'node:net';
import { closedLoop, now, parseLoadArgs } from './closed-loop.mjs';

const spec = parseLoadArgs(process.argv.slice(2));
const writeMethod = spec.post === 1 ? 'POST' : 'PUT';
const value = 'v'.repeat(spec.size);

await closedLoop(spec, async (address) => {
  if (spec.reconnect === 1) return { run: (loop) => runOnNewConnections(address, loop) };
  const socket = await dial(address);
  return { run: (loop) => runOn(socket, address, loop.next, loop) };
});

function dial(address) {
  const at = address.lastIndexOf(':');
  const socket = connect({ host: address.slice(0, at), port: Number(address.slice(at + 1)) });
  socket.setNoDelay(true);
  socket.setEncoding('latin1');
  return new Promise((resolve, reject) => {
    socket.once('error', reject);
    socket.once('connect', () => resolve(socket));
  });
}

async function runOnNewConnections(address, loop) {
  for (let request = loop.next(); request !== null; request = loop.next()) {
    const requests = [request];
    await dial(address).then(
      (socket) => runOn(socket, address, () => requests.pop() ?? null, loop),
      loop.failed,
    );
  }
}

/** Resolves when no requests remain or the connection closes. */
function runOn(socket, address, nextRequest, loop) {
  let sentMs = 0;
  let answer = '';
  let cookieLine = '';
  /** The body bytes still to come, or `null` until the headers are complete. */
  let missing = null;
  const send = () => {
    const next = nextRequest();
    // A reset frees the local port at once, so that the generator itself cannot run out of ports.
    if (next === null) return void (spec.reconnect === 1 ? socket.resetAndDestroy() : socket.end());
    const { key, put } = next;
    const head = `${put ? writeMethod : 'GET'} /v1/tree${key} HTTP/1.1\r\nHost: ${address}\r\n${cookieLine}`;
    sentMs = now();
    socket.write(put ? `${head}Content-Length: ${value.length}\r\n\r\n${value}` : `${head}\r\n`);
  };
  socket.on('data', (chunk) => {
    if (missing === null) {
      answer += chunk;
      const end = answer.indexOf('\r\n\r\n');
      if (end === -1) return;
      missing = end + 4 + Number(/\r\ncontent-length: (\d+)/i.exec(answer)?.[1]) - answer.length;
    } else missing -= chunk.length;
    if (missing > 0) return;
    missing = null;
    const [status] = answer.split('\r\n', 1);
    const cookie = spec.cookies === 1 && /\r\nset-cookie: ([^;]+)/i.exec(answer)?.[1];
    if (cookie) cookieLine = `Cookie: ${cookie}\r\n`;
    answer = '';
    if (status.startsWith('HTTP/1.1 20')) {
      loop.ok(sentMs);
      send();
    } else void loop.failed(new Error(status)).then(send);
  });
  send();
  return new Promise((resolve) => {
    socket.once('error', (error) => void loop.failed(error));
    socket.once('close', resolve);
  });
}
