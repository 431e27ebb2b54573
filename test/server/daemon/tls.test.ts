import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { type AddressInfo, connect as dialTcp } from 'node:net';
import { connect as dialTls, createServer as tlsServer } from 'node:tls';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { doozer } from '../../../src/cli/doozer/main.ts';
import {
  DoozerFramer,
  decodeDoozerResponse,
  doozerVerbs,
  emptyDoozerRequest,
  encodeDoozerRequest,
} from '../../../src/protocol/legacy/index.ts';
import type { Daemon } from '../../../src/server/daemon/index.ts';
import { FakeTerminal } from '../../cli/fake-terminal.ts';
import { nodeTls, pemFile, pemFiles } from '../../support/certificates.ts';
import { withEnoughTime } from '../../support/enough-time.ts';
import { until } from '../../support/until.ts';
import { read, slots, TestNodes } from './support/test-nodes.ts';

const testNodes = new TestNodes();
let nodes: Daemon[] = [];
const addresses = () => nodes.map(({ address }) => `ca=${address}`).join('&');
const uri = () => `doozers:?${addresses()}&tlsca=${pemFile('ca')}`;

beforeAll(async () => {
  const first = await testNodes.start('0', { tls: nodeTls(), web: '127.0.0.1:0' });
  nodes = [first];
  const client = await testNodes.clientWith({ uri: uri() });
  for (const [i, name] of ['node-b', 'chained'].entries()) {
    nodes.push(
      await testNodes.start(String(i + 1), { tls: nodeTls(name), attach: [first.address] }),
    );
    await client.set(`/ctl/cal/${i + 1}`, '', { ifAbsent: true });
  }
  await until(async () => (await slots(client)).every((id) => id !== ''), 'all slots are held');
});
afterAll(() => testNodes.end());

/** A client retries until its timeout, and then reports the last error. */
const expectFailure = (options: Parameters<TestNodes['clientWith']>[0], reason: string | RegExp) =>
  withEnoughTime(500, async (openTimeoutMs) => {
    // A failed `rejects` would also fail whichever concurrent test vitest takes for the current one.
    const error = await testNodes
      .clientWith({ ...options, openTimeoutMs })
      .catch((thrown) => thrown);
    expect(error.message).toMatch(reason);
  });

describe('three nodes with mutual TLS', () => {
  it('serve writes, reads and watches through a doozers: URI', async () => {
    const client = await testNodes.clientWith({ uri: uri() });
    const seen: string[] = [];
    const watching = (async () => {
      for await (const event of client.watch('/tls/*')) {
        seen.push(event.path);
        if (seen.length === 2) return;
      }
    })();
    const revision = await client.set('/tls/a', 'x', { ifAbsent: true });
    await client.set('/tls/b', 'y', { ifAbsent: true });
    await watching;
    expect(seen).toEqual(['/tls/a', '/tls/b']);
    for (const { address } of nodes) {
      const one = await testNodes.clientWith({
        addresses: [address],
        onlyThese: true,
        tls: { caFile: pemFile('ca') },
      });
      expect(await read(one, '/tls/a'), address).toBe('x');
      await one.set('/tls/a', 'x');
    }
    await expect(client.set('/tls/a', 'x', { ifRevision: revision })).rejects.toThrow();
  });

  it('are reachable from the command line with the CA in the environment', async () => {
    const env = { DOOZER_URI: `doozers:?${addresses()}`, DOOZER_TLSCA: pemFile('ca') };
    const terminal = new FakeTerminal('', env);
    expect(await doozer(['-json', 'status'], terminal)).toBe(0);
    const { members } = JSON.parse(terminal.output) as { members: { state: string }[] };
    expect(members.map(({ state }) => state)).toEqual(['ready', 'ready', 'ready']);
  });

  it('accept the legacy protocol over TLS', async () => {
    const [host = '', port] = (nodes[1] as Daemon).address.split(':');
    const socket = dialTls({ host, port: Number(port), ca: readFileSync(pemFile('ca')) });
    await once(socket, 'secureConnect');
    expect(socket.getProtocol()).toBe('TLSv1.3');
    const request = { ...emptyDoozerRequest, tag: 1, verb: doozerVerbs.GET, path: '/ctl/name' };
    socket.write(encodeDoozerRequest(request));
    const [chunk] = (await once(socket, 'data')) as [Buffer];
    const [frame] = new DoozerFramer().push(chunk);
    expect(Buffer.from(decodeDoozerResponse(frame as Uint8Array)?.value ?? []).toString()).toBe(
      'test',
    );
    socket.destroy();
  });

  it('serve the web view and health checks over HTTPS', async () => {
    const [host = '', port] = ((nodes[0] as Daemon).webAddress ?? '').split(':');
    for (const [path, answer] of [
      ['/', 'doozer viewer'],
      ['/livez', 'live'],
    ]) {
      const socket = dialTls({ host, port: Number(port), ca: readFileSync(pemFile('ca')) });
      socket.write(`GET ${path} HTTP/1.1\r\nhost: localhost\r\nconnection: close\r\n\r\n`);
      let text = '';
      for await (const chunk of socket) text += chunk;
      expect(text).toContain(answer);
    }
  });

  it('reject TLS versions before 1.2', async () => {
    const [host = '', port] = (nodes[1] as Daemon).address.split(':');
    const old = dialTls({
      host,
      port: Number(port),
      maxVersion: 'TLSv1.1',
      minVersion: 'TLSv1',
      ciphers: 'DEFAULT@SECLEVEL=0',
      rejectUnauthorized: false,
    });
    const [error] = await once(old, 'error');
    expect(String(error)).toMatch(/protocol version|unsupported protocol/);
  });
});

// Run concurrently, because each client retries until its timeout.
describe('a TLS mismatch is explained promptly', { concurrent: true }, () => {
  it.each([
    ['ca2', 'its certificate is not signed by a trusted CA: check the CA file'],
    [null, 'its certificate is not signed by a trusted CA: check the CA file'],
  ])('when a client trusts the CA %s @slow', async (ca, reason) => {
    const [node] = nodes as [Daemon];
    const file = ca === null ? '' : `&tlsca=${pemFile(ca)}`;
    await expectFailure({ uri: `doozers:?ca=${node.address}${file}` }, reason);
  });

  it('when a client connects by a name that the certificate does not list @slow', async () => {
    const files = {
      cert: readFileSync(pemFile('elsewhere')),
      key: readFileSync(pemFile('elsewhere-key')),
    };
    const elsewhere = tlsServer(files).listen(0, '127.0.0.1');
    await once(elsewhere, 'listening');
    const { port } = elsewhere.address() as AddressInfo;
    await expectFailure(
      {
        uri: `doozers:?ca=127.0.0.1:${port}&tlsca=${pemFile('ca')}`,
      },
      'its certificate is for IP Address:192.0.2.1, DNS:elsewhere.example, not for that address',
    );
    elsewhere.close();
    const own = (nodes[0] as Daemon).address.split(':')[1];
    const named = await testNodes.clientWith({
      uri: `doozers:?ca=localhost:${own}&tlsca=${pemFile('ca')}`,
    });
    expect(await named.self()).not.toBe('');
  });

  it('when a client without TLS connects to a node with TLS', async () => {
    const [node] = nodes as [Daemon];
    await expectFailure(
      { uri: `doozer:?ca=${node.address}` },
      'This node accepts only TLS: use https: or doozers:, or start the connecting node with --tls-cert',
    );
    const socket = dialTcp(Number(node.address.split(':')[1]), '127.0.0.1');
    socket.write(encodeDoozerRequest({ ...emptyDoozerRequest, verb: doozerVerbs.REV }));
    await once(socket.resume(), 'close');
  });

  it('when a client with TLS connects to a node without TLS @slow', async () => {
    const plain = await testNodes.start('plain');
    await expectFailure(
      { uri: `doozers:?ca=${plain.address}&tlsca=${pemFile('ca')}` },
      /it closed the connection during the TLS handshake: does it speak TLS|it does not speak TLS/,
    );
  });

  it.each([
    ['no certificate', {}, 'This node wants a certificate of its clients'],
    [
      'a certificate from another CA',
      pemFiles('client2'),
      'This node wants a certificate of its clients',
    ],
    ['an expired certificate', pemFiles('expired'), 'expired at 2021-01-01'],
    ["a certificate from the node's CA", pemFiles('client'), null],
  ])(
    'when a client with %s connects to a node started with --tls-client-auth @slow',
    async (_, files, reason) => {
      mutualTlsNode ??= testNodes.start('demanding', { tls: nodeTls('node', 'ca', true) });
      const { address } = await mutualTlsNode;
      const where = { addresses: [address], tls: { caFile: pemFile('ca'), ...files } };
      if (reason !== null) await expectFailure(where, reason);
      else expect(await (await testNodes.clientWith(where)).self()).not.toBe('');
    },
  );
  let mutualTlsNode: Promise<Daemon> | null = null;

  it('when an attaching node uses another CA or no TLS @slow', async () => {
    const [node] = nodes as [Daemon];
    const cases = [
      ['another CA', { tls: nodeTls('node2', 'ca2') }, 'not signed by a trusted CA'],
      ['no TLS', {}, 'This node accepts only TLS'],
    ] as const;
    // Each attempt takes ten seconds, so run both at once.
    const attempts = cases.map(async ([name, options, reason]) => {
      const untrustedNode = testNodes.start(name, { ...options, attach: [node.address] });
      await expect(untrustedNode).rejects.toMatchObject({
        message: expect.stringContaining(reason),
      });
    });
    await Promise.all(attempts);
  });

  it.each([
    [
      'elsewhere',
      'ca',
      /for IP Address:192\.0\.2\.1, DNS:elsewhere\.example, but this node's address is "127.*needs the alternative name IP:127\.0\.0\.1/,
    ],
    ['expired', 'ca', /expired at 2021-01-01T00:00:00.000Z; replace it/],
    [
      'client',
      'ca',
      /does not allow server authentication.*extendedKeyUsage=serverAuth,clientAuth/,
    ],
    [
      'node2',
      'ca',
      /no CA in ".*ca\.pem" has signed its certificate \(issuer CN=doozer test ca2\)/,
    ],
  ])('when a node fails to start with the certificate "%s"', async (name, ca, reason) => {
    await expect(testNodes.start('never', { tls: nodeTls(name, ca) })).rejects.toMatchObject({
      code: 'ERR_BAD_ARGUMENT',
      message: expect.stringMatching(reason),
    });
  });
});
