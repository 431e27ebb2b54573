import { readFileSync } from 'node:fs';
import { createServer } from 'node:https';
import { describe, expect, it } from 'vitest';
import { utf8 } from '../../../src/base/index.ts';
import { connect } from '../../../src/client/connect/index.ts';
import { pemFile } from '../../support/certificates.ts';
import { FakeCluster } from '../fake-cluster.ts';
import { connected, serve } from '../fake-server.ts';

async function start(name: string | null, cluster = new FakeCluster()) {
  const secured = name === null ? undefined : { cert: pem(name), key: pem(`${name}-key`) };
  const server = await serve(cluster, secured && createServer(secured));
  return { cluster, server };
}
function clusterNamed(name: string): FakeCluster {
  const cluster = new FakeCluster();
  cluster.name = name;
  return cluster;
}

const pem = (name: string) => readFileSync(pemFile(name));

describe('connect() with TLS', () => {
  it('takes certificates from the URI, the options or a function', async () => {
    const { server } = await start('node');
    const { address } = server;
    const caFile = pemFile('ca');
    for (const where of [
      { uri: `doozers:?ca=${address}&tlsca=${caFile}` },
      { uri: `doozers:?ca=${address}`, tls: { caFile } },
      { uri: `doozers:?ca=${address}&tlsca=/nowhere`, tls: { caFile } },
      { addresses: [address], tls: { caFile } },
      { addresses: [address], tls: () => ({ ca: pem('ca').toString() }) },
    ]) {
      expect(await (await connected(where)).self()).toBe(server.node.id);
    }
  });

  it('looks names up in a boot cluster with its own TLS settings', async () => {
    const { server: plain } = await start(null, clusterNamed('plain'));
    const { server: secured } = await start('node', clusterNamed('secured'));
    const { cluster: names, server: boot } = await start('node2');
    names.set('/ctl/ns/plain/1', plain.address);
    names.set('/ctl/ns/secured/1', secured.address);
    const bootUri = `doozers:?ca=${boot.address}&tlsca=${pemFile('ca2')}`;
    const first = await connected({ uri: 'doozer:?cn=plain', bootUri });
    expect(await first.self()).toBe(plain.node.id);
    const tls = { caFile: pemFile('ca') };
    const second = await connected({ uri: 'doozers:?cn=secured', bootUri, tls });
    expect(await second.self()).toBe(secured.node.id);
  });

  it('uses TLS if and only if it was requested', async () => {
    const { cluster, server } = await start(null);
    const uri = `doozer:?ca=${server.address}`;
    await expect(connect({ uri, tls: true })).rejects.toThrow('must begin with "doozers:?"');
    const without = connect({ uri: uri.replace('doozer', 'doozers'), tls: false });
    await expect(without).rejects.toThrow('must begin with "doozer:?"');
    const tls = { caFile: pemFile('ca') };
    const options = { addresses: [server.address], tls, openTimeoutMs: 300 };
    await expect(connect(options)).rejects.toMatchObject({ code: 'ERR_UNREACHABLE' });
    cluster.set('/a', '1');
    expect(await (await connected(uri)).get('/a')).toMatchObject({ body: utf8('1') });
  });

  it('rejects an unusable TLS file immediately', async () => {
    for (const tls of [{ caFile: '/nowhere' }, { certFile: pemFile('client') }]) {
      const failed = connect({ addresses: ['127.0.0.1:1'], tls });
      await expect(failed).rejects.toMatchObject({ code: 'ERR_BAD_ARGUMENT' });
    }
  });
});
