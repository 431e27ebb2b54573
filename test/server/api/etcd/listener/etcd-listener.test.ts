import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { connect } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { buffer } from 'node:stream/consumers';
import { connect as connectTls } from 'node:tls';
import { startCluster } from 'doozer/node';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { Authority } from '../../../../../firedrills/support/authority.ts';
import { limits, nodeId } from '../../../../../src/base/index.ts';
import {
  DATA,
  frame as http2Frame,
  preface,
  SETTINGS,
} from '../../../../protocol/http2/support.ts';
import { installPem, nodeTls, pemFile, pemFiles } from '../../../../support/certificates.ts';
import { hasPrograms } from '../../../../support/programs.ts';
import { until } from '../../../../support/until.ts';
import { accessFile } from '../../rpc/support/accounts.ts';
import { EtcdNode, frame, GrpcClient } from '../support.ts';

const portOf = ({ address }: EtcdNode) => Number(address.split(':')[1]);

async function start(...args: Parameters<typeof EtcdNode.start>) {
  const node = await EtcdNode.start(...args);
  onTestFinished(() => node.stop());
  return node;
}

function temporaryDirectory(): string {
  const directory = mkdtempSync(join(tmpdir(), 'doozer-etcd-tls-'));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  return directory;
}

describe('a node without TLS', () => {
  let node: EtcdNode;
  beforeAll(async () => {
    node = await EtcdNode.start();
  });
  afterAll(() => node.stop());
  const get = async (path: string) => (await fetch(`http://${node.address}${path}`)).text();

  test('reports its version and health as etcd does', async () => {
    expect(await Promise.all(['/version', '/health', '/livez', '/readyz'].map(get))).toEqual([
      '{"etcdserver":"3.6.0","etcdcluster":"3.6.0","storage":"3.6.0"}',
      '{"health":"true","reason":""}',
      'ok\n',
      'ok\n',
    ]);
  });

  test('invalid input fails only its own call or connection', async () => {
    const client = node.grpc();
    const fail = (message: Uint8Array, headers = {}) => {
      const call = client.stream('put', headers);
      call.raw.end(frame(message));
      return call.ended;
    };
    expect(await fail(Uint8Array.of(0x0a, 0x7f))).toMatchObject({ code: 3 });
    expect(await fail(new Uint8Array(limits.grpcMessageBytesMax + 1))).toMatchObject({ code: 8 });
    const downgrade = { ':path': '/etcdserverpb.Maintenance/Downgrade' };
    const unsupported = { code: 12, message: expect.stringContaining('finish-upgrade') };
    expect(await fail(new Uint8Array(0), downgrade)).toMatchObject(unsupported);

    // The preface may arrive in pieces. DATA on stream 0 is a connection error.
    const socket = connect({ port: portOf(node), host: '127.0.0.1', noDelay: true });
    await new Promise((resolve) => socket.write(preface.subarray(0, 1), resolve));
    await client.put('a', 'before');
    socket.write(
      Buffer.concat([preface.subarray(1), http2Frame(SETTINGS, 0, 0), http2Frame(DATA, 0, 0, 'x')]),
    );
    expect((await buffer(socket)).toString('latin1')).toContain('stream 0');
    expect(await client.get('a')).toBe('before');
  });

  test('ends a stream at its deadline', async () => {
    const watch = node.grpc().stream('watch', { 'grpc-timeout': '20m' });
    expect(await watch.ended).toMatchObject({ code: 4 });
  });

  test('lists its clients and counts their calls', async () => {
    await node.grpc().call('defragment', {}, { 'user-agent': 'over-grpc' });
    await (await node.post('/v3/maintenance/defragment', {}, { 'user-agent': 'over-json' })).text();
    expect(await (await node.native()).admin.connections()).toEqual(
      expect.arrayContaining([
        expect.objectContaining({ protocol: 'etcd', program: 'over-grpc', requests: 1 }),
        expect.objectContaining({ protocol: 'etcd-json', program: 'over-json' }),
      ]),
    );
    const metrics = await get('/metrics');
    expect(metrics).toContain('doozer_requests_total{protocol="etcd",verb="defragment"} 2\n');
    expect(metrics).toMatch(/^doozer_etcd_revision \d+$/m);
  });

  test('a replica serves reads and writes', async () => {
    const replica = await start({ replica: true, attach: [node.daemon.address] });
    const client = replica.grpc();
    await client.put('through', 'the replica');
    expect([await client.get('through'), await node.grpc().get('through')]).toEqual([
      'the replica',
      'the replica',
    ]);
  });

  test('a second node cannot use the same port', async () => {
    await expect(EtcdNode.start({ etcd: node.address })).rejects.toMatchObject({
      code: 'ERR_ADDRESS_IN_USE',
    });
  });
});

test('a stopping node sends GOAWAY and ends its streams with code 14', async () => {
  const node = await start();
  const client = node.grpc();
  const goAway = once(client.session, 'goaway');
  const watch = client.stream('watch').send({ createRequest: { key: 'a' } });
  await watch.next();
  const overJson = await node.post('/v3/watch', { create_request: { key: btoa('a') } });
  await node.daemon.stop();
  expect((await goAway)[0]).toBe(0);
  expect(await watch.ended).toMatchObject({ code: 14, message: 'etcdserver: server stopped' });
  expect(await overJson.text()).toContain('"grpc_code":14');
});

test('connections count towards the limit per address', async () => {
  const node = await start({ clientsPerAddress: 1 });
  let refusal: unknown = null;
  // A few local clients may exceed the limit.
  for (let i = 0; i <= limits.localConnectionsReserve + 1 && refusal === null; i++) {
    refusal = await node
      .grpc()
      .get('a')
      .catch((error) => error);
  }
  expect(refusal).toMatchObject({ code: 14, message: expect.stringContaining('takes no more') });
});

test('with TLS, it negotiates both protocols, requires a certificate and reloads its own', async () => {
  const directory = temporaryDirectory();
  const [certFile, keyFile] = [join(directory, 'cert'), join(directory, 'key')];
  const install = (name: string) => {
    installPem(name, certFile);
    installPem(`${name}-key`, keyFile);
  };
  install('node');
  const node = await start({ tls: { ...nodeTls('node', 'ca', true), certFile, keyFile } });
  const handshake = async (...ALPNProtocols: string[]) => {
    const socket = connectTls(portOf(node), '127.0.0.1', {
      ca: readFileSync(pemFile('ca')),
      ALPNProtocols,
    });
    await once(socket, 'secureConnect');
    const result = [socket.alpnProtocol, socket.getPeerCertificate().subject.CN];
    socket.destroy();
    return result;
  };
  expect(await handshake('h2', 'http/1.1')).toEqual(['h2', 'doozer test node']);
  install('node-b');
  node.daemon.reloadCertificates();
  expect(await handshake('http/1.1')).toEqual(['http/1.1', 'doozer test node-b']);

  expect(await node.grpc(pemFiles('client', 'ca') as never).get('a')).toBeNull();
  for (const files of [{}, pemFiles('client2')]) {
    const client = node.grpc({ ...files, caFile: pemFile('ca') });
    await expect(client.get('a')).rejects.toThrow('closed without a status');
  }
});

test.runIf(hasPrograms('openssl'))(
  'the common name of a certificate identifies a client only with --tls-client-auth @slow',
  async () => {
    const authority = new Authority(temporaryDirectory(), 'ca');
    const files = authority.create('node', '/CN=node', '127.0.0.1');
    const app = authority.create('app', '/CN=app', null);
    const ambiguous = authority.create('two', '/CN=app/CN=other', null);
    const results: unknown[] = [];
    for (const clientsCertified of [true, false]) {
      const node = await start({ secret: 'correct horse', tls: { ...files, clientsCertified } });
      const access = accessFile({ read: [], write: ['/etcd/app/**'] }, 'app.secret');
      await (await node.native()).set('/ctl/access/app', access);
      for (const tls of [app, ambiguous]) {
        results.push(
          await node
            .grpc(tls)
            .get('/app/a')
            .catch(({ message }) => message),
        );
      }
    }
    const anonymous = 'etcdserver: user name is empty';
    expect(results).toEqual([null, anonymous, anonymous, anonymous]);
  },
);

test('a node of startCluster serves the API again after it rejoins under a new id @slow', async () => {
  await using cluster = await startCluster(3, { etcd: true });
  const [, node] = cluster.nodes;
  const id = node?.id ?? '';
  const admin = await cluster.connect();
  await admin.admin.changeMembership({ kind: 'remove', id: nodeId(id) }, null);
  await until(() => node?.id !== id);
  const url = async () => (await admin.get(`/ctl/node/${node?.id}/etcd`))?.body;
  await until(async () => (await url()) !== undefined);
  expect(Buffer.from((await url()) ?? []).toString()).toBe(`http://${node?.etcdAddress}`);
  const client = new GrpcClient(node?.etcdAddress ?? '');
  await until(() =>
    client.put('a', 'b').then(
      () => true,
      () => false,
    ),
  );
  client.close();
  await admin.close();
});

test('reports the configured version everywhere', async () => {
  const node = await EtcdNode.start({}, { server: { reportedEtcdVersion: '3.7.12' } });
  onTestFinished(() => node.stop());
  const get = async (path: string) => (await fetch(`http://${node.address}${path}`)).text();
  expect(await get('/version')).toBe(
    '{"etcdserver":"3.7.12","etcdcluster":"3.7.0","storage":"3.7.0"}',
  );
  expect(await get('/metrics')).toMatch(/server_version="3\.7\.12"[\s\S]*cluster_version="3\.7"/);
  const versions = { version: '3.7.12', storageVersion: '3.7.0' };
  expect(await node.grpc().call('status')).toMatchObject({
    ...versions,
    downgradeInfo: { enabled: false },
  });
  expect(await (await node.post('/v3/maintenance/status')).json()).toMatchObject({
    ...versions,
    downgradeInfo: {},
  });
});

test('names the option when it rejects a connection beyond the configured limit', async () => {
  const node = await EtcdNode.start({ connectionsMax: 2 });
  onTestFinished(() => node.stop());
  const connectAll = async () => {
    for (let i = 0; i < 3 + limits.localConnectionsReserve; i++) await node.grpc().call('status');
  };
  await expect(connectAll()).rejects.toThrow(
    'has 2 connections and takes no more; raise --max-connections',
  );
});
