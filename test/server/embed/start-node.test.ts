// Each embedded node is a thread that loads the server, so these tests start few of them.
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { ClusterError, connect } from 'doozer';
import { type LogLine, startNode } from 'doozer/node';
import { afterAll, describe, expect, test } from 'vitest';
import { createAuthority } from '../../../src/io/x509/index.ts';

const directory = mkdtempSync(join(tmpdir(), 'doozer-embed-'));
afterAll(() => rmSync(directory, { recursive: true }));

describe('an embedded node', () => {
  test('with an authority has a URI that verifies it without a file @slow', async () => {
    const { cert, key } = createAuthority('embedded');
    const node = await startNode({ tlsAuthority: cert + key });
    expect(node.uri).toMatch(/^doozers:/);
    for (const client of [await node.connect(), await connect({ uri: node.uri })]) {
      expect(await client.self()).toBe(node.id);
      await client.close();
    }
    await node.stop();
  });

  test('serves requests, persists data, locks its data directory and reports why it exits', async () => {
    const options = { data: join(directory, 'a'), secret: 'of the nodes' };
    const lines: LogLine[] = [];
    const first = await startNode({ ...options, log: (line) => lines.push(line) });
    const client = await first.connect();
    expect(await client.self()).toBe(first.id);
    await client.set('/kept', 'body', { ifAbsent: true });
    await client.close();
    await expect(first.connect({ secert: 'x' })).rejects.toThrow('did you mean "secret"?');
    expect(lines.map(({ msg }) => msg)).toContain('cluster bootstrapped');

    const twice = startNode(options);
    await expect(twice).rejects.toBeInstanceOf(ClusterError);
    await expect(twice).rejects.toMatchObject({
      code: 'ERR_LOCKED',
      message: expect.stringContaining('stop the other node in this process'),
    });

    await first.stop();
    expect(await first.ended).toBeNull();
    await first.stop();

    const second = await startNode(options);
    expect(second.id).toBe(first.id);
    const again = await connect({ uri: second.uri, secret: options.secret });
    expect(new TextDecoder().decode((await again.get('/kept'))?.body)).toBe('body');
    await again.close();

    // The node exits on its own without terminating the program.
    writeFileSync(join(options.data, 'lock'), 'lock ofAnotherProcess\n');
    expect(await second.ended).toMatchObject({ code: 'ERR_LOCKED' });
    await second.stop();
  });

  test.each([{ seed: ['127.0.0.1:1', '127.0.0.1:2'] }, { attach: ['127.0.0.1:1'] }])(
    'reports what it was waiting for when its start is cancelled: %o @slow',
    async (others) => {
      let isWaiting = () => {};
      const waiting = new Promise<void>((resolve) => {
        isWaiting = resolve;
      });
      const over = new AbortController();
      const start = startNode({
        ...others,
        data: null,
        signal: over.signal,
        log: ({ msg }) => ['waiting', 'not attached yet'].includes(msg) && isWaiting(),
      });
      await waiting;
      over.abort();
      const message = expect.stringMatching(
        /^Cannot start the node: cancelled; .* 127\.0\.0\.1:1\b/,
      );
      await expect(start).rejects.toMatchObject({ code: 'ERR_CANCELLED', message });
    },
  );

  test('rejects backup settings that keep it from starting, and starts once they are corrected @slow', async () => {
    const [data, store, keyFile] = ['b', 'store', 'key'].map((name) => join(directory, name));
    const expectRejection = (options, text) =>
      expect(startNode({ data, timeoutMs: 60_000, ...options })).rejects.toMatchObject({
        code: 'ERR_BAD_ARGUMENT',
        message: expect.stringContaining(text),
      });
    await expectRejection({ backup: { store, keyFile } }, 'it does not exist');
    writeFileSync(keyFile, 'short');
    await expectRejection({ backup: { store, keyFile } }, keyFile);
    await expectRejection({ backup: { store: 'ftp://store' } }, 'unsupported backup store');
    await (await startNode({ data })).stop();
    // A node with data does not need the store to start.
    await (await startNode({ data, backup: { store, keyFile } })).stop();
    await expectRejection({}, '"backup: false"');
    await (await startNode({ data, backup: false })).stop();
  });

  test('also reports what it was waiting for when it logs to standard error @slow', async () => {
    // Unlike `attach`, a seed is awaited for longer than any of the timeouts.
    const options = { seed: ['127.0.0.1:1', '127.0.0.1:2'], data: null, logLevel: 'info' } as const;
    // A busy machine may need a longer timeout to get as far as the wait.
    let attempts = 0;
    const start = () => startNode({ ...options, timeoutMs: 1000 * 2 ** attempts++ }).catch(String);
    await expect.poll(start).toMatch(/Cannot start the node within .*; .* 127\.0\.0\.1:1\b/);
  });
});

test('rejects invalid options before starting anything', async () => {
  const refused: [object, string][] = [
    [{ sede: [] }, 'TypeError: There is no option "sede"; did you mean "seed"?'],
    [{ ssl: {} }, 'TypeError: There is no option "ssl"; did you mean "tls"?'],
    [{ colour: 1 }, 'TypeError: There is no option "colour"; the options are listen, '],
    [
      { seed: '10.0.0.1' },
      'TypeError: The option "seed" must be an array of strings, not "10.0.0.1"',
    ],
    [{ seed: ['0.0.0.0:1'] }, 'TypeError: The option "seed" must be HOST or HOST:PORT'],
    [
      { seed: ['a'], attach: ['b'] },
      'TypeError: The option "seed" cannot be combined with "attach"',
    ],
    [{ seed: ['a'] }, 'TypeError: A node with "seed" or "attach" needs the option "data"'],
    [{ attach: ['a'] }, 'TypeError: A node with "seed" or "attach" needs the option "data"'],
    [{ secret: 12 }, 'TypeError: The option "secret" must be of type string, not number'],
    [{ readOnlySecret: 'x' }, 'TypeError: The option "readOnlySecret" requires "secret"'],
    [{ minVoters: 99 }, 'RangeError: The option "minVoters" must be a whole number from 1 to 15'],
    [
      { historyMs: 90_000, historyRevisions: 5 },
      'TypeError: The option "historyMs" cannot be combined',
    ],
    [
      { silenceMs: 5 },
      'RangeError: The option "silenceMs" must be 0 (never) or a whole number from 1000',
    ],
    [{ logLevel: 'loud' }, 'TypeError: The option "logLevel" must be one of error, info, debug'],
    [{ replica: true }, 'TypeError: The option "replica" requires "attach"'],
    [{ signal: {} }, 'TypeError: The option "signal" must be an AbortSignal'],
    [{ tls: { certFile: 'a' } }, 'TypeError: The option "tls.keyFile" must be the name of a file'],
    [{ backup: { store: 'a', keepMs: 1 } }, 'RangeError: The option "backup.keepMs"'],
  ];
  for (const [options, expected] of refused) {
    const error = await startNode(options).catch(String);
    expect(error).toContain(expected);
  }
});
