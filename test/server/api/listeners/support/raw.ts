import { subscribe, unsubscribe } from 'node:diagnostics_channel';
import type { Socket } from 'node:net';

/** The server's end of the next connection that anybody in this process takes. */
export const nextAccepted = (): Promise<Socket> =>
  new Promise((resolve) => {
    const channel = 'net.server.socket';
    const heard = (message: unknown) => {
      unsubscribe(channel, heard);
      resolve((message as { socket: Socket }).socket);
    };
    subscribe(channel, heard);
  });

/** A request that asks to go on in another protocol. */
export const upgradeTo = (path: string, protocol: string, headers = ''): string =>
  `GET ${path} HTTP/1.1\r\nhost: x\r\nconnection: Upgrade\r\nupgrade: ${protocol}\r\n${headers}\r\n`;
