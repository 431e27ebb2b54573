import { readFileSync } from 'node:fs';
import { expect, it } from 'vitest';
import { doozer } from '../../src/cli/doozer/main.ts';
import { silentPort } from '../client/fake-server.ts';
import { pemFile } from '../support/certificates.ts';
import { FakeTerminal } from './fake-terminal.ts';

it('suggests --admin if the admin address is in use', async () => {
  const { address } = await silentPort();
  const terminal = new FakeTerminal('', {});
  expect(await doozer(['gateway', '-admin', address], terminal)).toBe(2);
  expect(terminal.errors).toContain(
    `"${address}": the address is in use; use --admin to choose another`,
  );
});

it.each([
  ['--tlscert a --tlscert b --tlscert c --tlskey a --tlskey b', 'got 3 --tlscert and 2 --tlskey'],
  ['--tlscert a --tlskey a --tlskey b', 'got 1 --tlscert and 2 --tlskey'],
  ['--tlscert a', 'must be given together'],
  // Every certificate is read, so a missing first one is reported even if the last one is valid.
  [
    `--tlscert missing.pem --tlscert ${pemFile('node')} --tlskey ${pemFile('node-key')}`,
    'missing.pem',
  ],
])('rejects certificates without matching files (%#)', async (flags, message) => {
  const terminal = new FakeTerminal('', {});
  expect(await doozer(['gateway', '-tls', '127.0.0.1:0', ...flags.split(' ')], terminal)).not.toBe(
    0,
  );
  expect(terminal.errors).toContain(message);
});

it.each([
  ['--dns 127.0.0.1:0 --dns-udp-size 511', 'expected a number from 512 to 65507'],
  ['--dns 127.0.0.1:0 --dns-udp-size 8k', 'expected a number from 512 to 65507'],
  ['--dns-udp-size 8192', '--dns-udp-size needs --dns'],
])('rejects %s', async (flags, message) => {
  const terminal = new FakeTerminal('', {});
  expect(await doozer(['gateway', ...flags.split(' ')], terminal)).not.toBe(0);
  expect(terminal.errors).toContain(message);
});

it('the documented example uses no port that "npm start" occupies', () => {
  const [, example = ''] =
    /```sh\n(.*?)```/s.exec(readFileSync('docs/guides/services.md', 'utf8')) ?? [];
  const portsIn = (text: string) => text.match(/(?<=:)[0-9]{4}\b/g) ?? [];
  const taken = portsIn(readFileSync('tools/start.mjs', 'utf8'));
  expect(taken).toContain('8047');
  expect(example).toContain('-admin');
  expect(portsIn(example).filter((port) => taken.includes(port))).toEqual([]);
});
