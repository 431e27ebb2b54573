// @slow
import { X509Certificate } from 'node:crypto';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { createServer as createHttpsServer } from 'node:https';
import { createServer as createTcpServer } from 'node:net';
import { createServer as createTlsServer } from 'node:tls';
import { describe, expect, it, onTestFinished } from 'vitest';
import { connect, parseUri } from '../../../src/client/connect/index.ts';
import { formatUri } from '../../../src/client/discovery/index.ts';
import { createClientTlsLoader } from '../../../src/io/tls/index.ts';
import { pemFile } from '../../support/certificates.ts';
import { withEnoughTime } from '../../support/enough-time.ts';
import { FakeCluster } from '../fake-cluster.ts';
import { connected, serve } from '../fake-server.ts';

const secret = 'shop.0123456789abcdef';
const pem = (name) => readFileSync(pemFile(name));
const keyPair = (name) => ({ cert: pem(name), key: pem(`${name}-key`) });
const inline = (...names) =>
  `der:${names.map((name) => new X509Certificate(pem(name)).raw.toString('base64url')).join('.')}`;
const uriFor = (address, ...names) => formatUri([address], { caFile: inline(...names) }, secret);

/** Starts a server that records its connections and what they send, after TLS if it has a certificate. */
async function startRecorder(certificate) {
  const seen = { connections: 0, text: '' };
  const record = (socket) => {
    socket.on('error', () => undefined);
    socket.on('data', (bytes) => {
      seen.text += bytes.toString('latin1');
      socket.end('HTTP/1.1 400 Bad Request\r\n\r\n');
    });
  };
  const server = certificate
    ? createTlsServer(keyPair(certificate), record)
    : createTcpServer(record);
  server.on('connection', () => seen.connections++);
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => void server.close());
  return { address: `127.0.0.1:${server.address().port}`, seen };
}

const expectFailure = (uri, reason) =>
  withEnoughTime(250, (openTimeoutMs) =>
    expect(connect(uri, { openTimeoutMs })).rejects.toThrow(reason),
  );

describe('certificates in the URI', () => {
  it('verify the nodes of each listed authority', async () => {
    for (const name of ['node', 'node2']) {
      const server = await serve(new FakeCluster(), createHttpsServer(keyPair(name)));
      const client = await connected(`doozers:?ca=${server.address}&tlsca=${inline('ca', 'ca2')}`);
      expect(await client.self()).toBe(server.node.id);
    }
  });

  it('verify a boot cluster separately', async () => {
    const names = new FakeCluster();
    const cluster = new FakeCluster();
    const server = await serve(cluster, createHttpsServer(keyPair('node')));
    const boot = await serve(names, createHttpsServer(keyPair('node2')));
    names.set(`/ctl/ns/${cluster.name}/1`, server.address);
    const client = await connected({
      uri: `doozers:?cn=${cluster.name}&tlsca=${inline('ca')}`,
      bootUri: `doozers:?ca=${boot.address}&tlsca=${inline('ca2')}`,
    });
    expect(await client.self()).toBe(server.node.id);
  });

  it.each([
    ['of another authority', 'node2', 'not signed by a trusted CA'],
    ['with a certificate for another host', 'elsewhere', 'not for that address'],
  ])('let a server %s receive nothing', async (_, certificate, reason) => {
    const { address, seen } = await startRecorder(certificate);
    await expectFailure(uriFor(address, 'ca'), reason);
    expect(seen.connections).toBeGreaterThan(0);
    expect(seen.text).toBe('');
  });

  it('let a verified server receive the request', async () => {
    const { address, seen } = await startRecorder('node');
    await expectFailure(uriFor(address, 'ca'), 'Bad Request');
    expect(seen.text).toContain('GET /client');
  });

  it('let a plaintext server receive only the start of a handshake', async () => {
    const { address, seen } = await startRecorder(null);
    await expectFailure(uriFor(address, 'ca'), 'does not speak TLS');
    expect(seen.text.slice(0, 2)).toBe('\x16\x03');
    expect(seen.text).not.toMatch(/GET \/|shop\./);
  });

  it('are rejected wherever they are cut', () => {
    const caFile = inline('ca');
    for (let length = 'der:'.length; length < caFile.length; length++) {
      expect(() => createClientTlsLoader({ caFile: caFile.slice(0, length) })).toThrow(
        'certificate 1 after "tlsca=der:" is truncated or damaged',
      );
    }
  });

  it.each([
    ['a line break', (uri) => `${uri.slice(0, 80)}\n${uri.slice(80)}`],
    ['a lost separator', (uri) => uri.replace('&sk=', 'sk=')],
    ['a changed character', (uri) => uri.replace(/.(?=.{9}&sk)/, (c) => (c === 'A' ? 'B' : 'A'))],
  ])('are rejected with %s, without showing the secret', async (_, mangle) => {
    const error = await connect(mangle(uriFor('127.0.0.1:1', 'ca'))).catch((error) => error);
    expect(error.code).toBe('ERR_BAD_ARGUMENT');
    expect(error.message).toContain('truncated or damaged');
    expect(error.message).not.toContain('shop');
  });

  it('are formatted without characters that a shell or an environment file interprets', () => {
    const [addresses, odd] = [['[::1]:1', 'a.example:2'], `'"$(x) \\#+&;%\n`];
    const uri = formatUri(addresses, { caFile: inline('ca', 'ca2') }, odd);
    expect(uri).toMatch(/^[\w:?&=.%-]+$/);
    expect(parseUri(uri)).toMatchObject({
      addresses,
      secret: odd,
      tls: { caFile: inline('ca', 'ca2') },
    });
  });
});
