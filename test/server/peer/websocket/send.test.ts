import { once } from 'node:events';
import { expect, onTestFinished, test } from 'vitest';
import { WebSocket, WebSocketServer } from 'ws';
import { sendBinary } from '../../../../src/server/peer/websocket/send.ts';
import { until } from '../../../support/until.ts';

const lengths = [0, 1, 125, 126, 127, 2048, 2049, 70_000, 5];

test.each(['dialler', 'listener'])(
  'ws reads the messages of the %s in order, and none follows the close',
  async (sender) => {
    const server = new WebSocketServer({ host: '127.0.0.1', port: 0 });
    onTestFinished(() => server.close());
    await once(server, 'listening');
    const dialler = new WebSocket(`ws://127.0.0.1:${server.address().port}`);
    const [[listener, request], [response]] = await Promise.all([
      once(server, 'connection'),
      once(dialler, 'upgrade'),
      once(dialler, 'open'),
    ]);
    const isMasked = sender === 'dialler';
    const [from, to, stream] = isMasked
      ? [dialler, listener, response.socket]
      : [listener, dialler, request.socket];
    const received = [];
    to.on('message', (data, isBinary) => received.push(isBinary && data));
    const messages = lengths.map((length) => Buffer.alloc(length, length));
    for (const message of messages) sendBinary(from, stream, isMasked, message);
    await until(() => received.length === messages.length);
    expect(received).toEqual(messages);
    from.close(1001);
    const { bytesWritten } = stream;
    sendBinary(from, stream, isMasked, messages[1]);
    expect(stream.bytesWritten).toBe(bytesWritten);
    expect((await once(to, 'close'))[0]).toBe(1001);
  },
);
