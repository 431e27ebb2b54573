import { connect, type Socket } from 'node:net';
import { afterEach, expect, it } from 'vitest';
import { PortBinder, parseHostPort } from '../../../src/io/system/index.ts';
import { findFreeAddresses } from '../../support/free-addresses.ts';

const binder = new PortBinder();
afterEach(() => binder.release());

const replyWith = (reply: string) => ({
  onConnection: (socket: Socket) => void socket.end(reply),
  onAcceptError: () => {},
});

/** Resolves with the server's reply, or with the error code. */
const dial = (address: string) =>
  new Promise((resolve) =>
    connect(parseHostPort(address))
      .on('data', (reply) => resolve(String(reply)))
      .on('error', ({ code }: NodeJS.ErrnoException) => resolve(code)),
  );

it('holds a port that the system chose before and between handlers', async () => {
  const [address = ''] = await binder.reserve(['127.0.0.1:0']);
  expect(await binder.reserve([address])).toEqual([address]);
  expect(await dial(address)).toBe('ECONNRESET');
  const first = await binder.open(address, replyWith('first'));
  await expect(binder.open(address, replyWith('rival'))).rejects.toThrow('in use');
  expect(await dial(address)).toBe('first');
  first.close();
  expect(await dial(address)).toBe('ECONNRESET');
  const second = await binder.open(address, replyWith('second'));
  first.close();
  binder.release();
  expect(await dial(address)).toBe('second');
  second.close();
  expect(await dial(address)).toBe('ECONNREFUSED');
});

it('refuses connections at a numbered port that is not served', async () => {
  const [address = ''] = await binder.reserve(await findFreeAddresses(1));
  expect(await dial(address)).toBe('ECONNREFUSED');
  const port = await binder.open(address, replyWith('served'));
  expect(await dial(address)).toBe('served');
  port.close();
  expect(await dial(address)).toBe('ECONNREFUSED');
});

it('rejects an address that is given twice, and frees it', async () => {
  const [address = ''] = await findFreeAddresses(1);
  await expect(binder.reserve([address, address])).rejects.toMatchObject({
    code: 'ERR_ADDRESS_IN_USE',
  });
  expect(await dial(address)).toBe('ECONNREFUSED');
});
