import { once } from 'node:events';
import { WebSocket } from 'ws';
import {
  type Call,
  type CallTraits,
  type Connection,
  dial,
  host,
  ignore,
  type OnResult,
  PendingCalls,
  type Ports,
  reset,
} from './connection.ts';
import { largeCount } from './data.ts';

export type HttpTraits = CallTraits & { readonly body?: string | Uint8Array };

/** Creates a call such as `GET /v1/tree/a`. `{n}` in the path counts through the large values. */
export function httpCall(port: keyof Ports, line: string, traits: HttpTraits = {}): Call {
  const body = Buffer.from(traits.body ?? '');
  let count = 0;
  const formatHead = (): string =>
    `${line.replace('{n}', `${count++ % largeCount}`)} HTTP/1.1\r\nhost: ${host}\r\ndoozer-console: 1\r\ncontent-length: ${body.length}\r\n\r\n`;
  const connect = async (ports: Ports): Promise<Connection> => {
    const socket = await dial(ports[port]);
    const pending = new PendingCalls();
    const endsWithHead = traits.isStream === true || line.startsWith('HEAD');
    socket.on(
      'data',
      createResponseReader(endsWithHead, (error) => pending.settle(1, error)),
    );
    socket.on('close', pending.onClosed);
    return {
      call: (onResult) => {
        pending.add(onResult);
        socket.write(formatHead());
        if (body.length > 0) socket.write(body);
      },
      beginCall: () => {
        socket.write(body.length > 0 ? formatHead() : formatHead().slice(0, -2));
        socket.write(body.subarray(0, -1));
      },
      stopReading: () => void socket.pause(),
      close: () => reset(socket),
    };
  };
  const isLargeUpload = body.length > 100_000;
  return { ...traits, name: `http ${port} ${line}`, isMultiplexed: false, isLargeUpload, connect };
}

/** Follows the first response of a connection to its end. A node writes each head in one piece. */
function createResponseReader(endsWithHead: boolean, onResult: OnResult): (chunk: Buffer) => void {
  let bytesLeft: number | null = null;
  let tail = '';
  return (chunk) => {
    if (bytesLeft === null) {
      const headBytes = chunk.indexOf('\r\n\r\n') + 4;
      const head = chunk.toString('latin1', 0, headBytes);
      const status = Number(head.slice(9, 12));
      if (status >= 300) onResult(`${status} ${chunk.toString('latin1', headBytes, 1000).trim()}`);
      if (endsWithHead || status === 204) onResult(null);
      bytesLeft = headBytes + Number(/content-length: (\d+)/i.exec(head)?.[1] ?? Infinity);
    }
    bytesLeft -= chunk.length;
    tail = (tail + chunk.subarray(-7).toString('latin1')).slice(-7);
    if (bytesLeft <= 0 || tail === '\r\n0\r\n\r\n') onResult(null);
  };
}

/** Starts the handshake of a WebSocket. Its mask is zero, so that it sends without copying. */
export async function openWebSocket(port: number, path: string): Promise<[WebSocket, () => void]> {
  const socket = await dial(port);
  const webSocket = new WebSocket(`ws://${host}:${port}${path}`, {
    createConnection: () => socket,
    generateMask: (mask) => mask.fill(0),
  });
  return [webSocket.on('error', ignore), () => reset(socket)];
}

/** Creates a call that opens a stream of the web view, and sends `requests` on it. */
export function webSocketCall(path: string, label: string, requests: readonly object[]): Call {
  const connect = async (ports: Ports): Promise<Connection> => {
    const [webSocket, close] = await openWebSocket(ports.web, path);
    const firstMessage = once(webSocket, 'message').then(() => null, String);
    const isOpen = await once(webSocket, 'open').then(Boolean, () => false);
    return {
      call: (onResult) => {
        void firstMessage.then(onResult);
        if (isOpen) for (const request of requests) webSocket.send(JSON.stringify(request));
      },
      beginCall: () => webSocket.send('{', { fin: false }),
      stopReading: () => webSocket.pause(),
      close,
    };
  };
  const name = `websocket ${path} ${label}`.trim();
  // The number of pages is limited.
  return { name, isMultiplexed: false, isStream: true, allowedErrors: /503/, connect };
}
