import { ClusterError } from '../../src/base/index.ts';
import { offAbort, onAbort } from '../../src/io/async/index.ts';
import type { Dial, Socket } from '../../src/io/interfaces/index.ts';
import type { SimProcess } from '../process.ts';
import type { WireKind } from './connection.ts';
import type { SimNet } from './net.ts';

/** How long a close handshake may take, as for real sockets. */
const closeTimeoutMs = 250;

/** Opens a client connection from this process, following the contract of `Dial`. */
export const connect = (
  net: SimNet,
  process: SimProcess,
  kind: WireKind,
  address: string,
  timeoutMs: number,
  signal?: AbortSignal,
): Promise<Socket> =>
  new Promise((opened, failed) => {
    const end = net.dial(process, address, kind);
    const timer = process.after(timeoutMs, () => end.destroy('no answer'));
    const cancel = (): void => end.destroy('cancelled');
    let message = (_: Uint8Array): void => {};
    let progress = (): void => {};
    let closed = (reason: string): void =>
      failed(new ClusterError('ERR_UNREACHABLE', `Cannot reach ${address}: ${reason}`));
    const socket: Socket = {
      send: (bytes) => end.send(bytes),
      onMessage: (handler) => {
        message = handler;
      },
      onProgress: (handler) => {
        progress = handler;
      },
      onClose: (handler) => {
        closed = handler;
      },
      close: () => {
        if (end.isClosed) return;
        end.close(1000, 'the client is done');
        process.after(closeTimeoutMs, () => end.destroy('closed'));
      },
    };
    end.events = {
      onOpened: () => {
        timer.cancel();
        offAbort(signal, cancel);
        opened(socket);
      },
      onMessage: (bytes) => message(bytes),
      onProgress: () => progress(),
      onClosed: (_, reason) => {
        timer.cancel();
        offAbort(signal, cancel);
        closed(reason);
      },
    };
    onAbort(signal, cancel);
  });

/** Creates the `Dial` that the client library uses. */
export const createSimDial = (net: SimNet, process: SimProcess): Dial => ({
  connect: (...args) => connect(net, process, 'native', ...args),
});
