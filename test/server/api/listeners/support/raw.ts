import { subscribe, unsubscribe } from 'node:diagnostics_channel';
import type { Socket } from 'node:net';

/** Resolves with the server side of the next connection that this process accepts. */
export const nextAccepted = (): Promise<Socket> =>
  new Promise((resolve) => {
    const channel = 'net.server.socket';
    const onSocket = (message: unknown) => {
      unsubscribe(channel, onSocket);
      resolve((message as { socket: Socket }).socket);
    };
    subscribe(channel, onSocket);
  });

/** Formats an HTTP upgrade request. */
export const upgradeTo = (path: string, protocol: string, headers = ''): string =>
  `GET ${path} HTTP/1.1\r\nhost: localhost\r\nconnection: Upgrade\r\nupgrade: ${protocol}\r\n${headers}\r\n`;
