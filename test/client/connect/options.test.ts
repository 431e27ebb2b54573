import { describe, expect, it } from 'vitest';
import { connect } from '../../../src/client/connect/index.ts';
import { FakeCluster } from '../fake-cluster.ts';
import { connected, serve } from '../fake-server.ts';

describe('the options of connect()', () => {
  it.each([
    [{ ssl: true }, 'There is no option "ssl"; did you mean "tls"?'],
    [{ ssl: true, tls: false }, 'did you mean "tls"?'],
    [{ timeout: 1 }, 'did you mean "requestTimeoutMs"?'],
    [{ url: 'a:1' }, 'did you mean "uri"?'],
    [{ TLS: true }, 'did you mean "tls"?'],
    [{ caFile: 'ca.pem' }, 'did you mean "tls"?'],
    [{ tls: { ca: 'PEM' } }, 'did you mean "caFile"?'],
    [{ clustername: 'prod' }, 'did you mean "clusterName"?'],
    [{ Secret: 'x' }, 'did you mean "secret"?'],
    [{ tls: () => ({ caFile: 'ca.pem' }), openTimeoutMs: 200 }, 'return the PEM text as "ca"'],
  ])('are rejected without connecting: %j', async (options, message) => {
    const { address, node } = await serve(new FakeCluster());
    await expect(connect({ addresses: [address], ...options })).rejects.toThrow(message);
    expect(node.hellos).toBe(0);
  });

  it.each([
    [{ tls: true }, 'with TLS it must begin with "doozers:?"'],
    [{ keepAlive: false }, 'no option "keepAlive"'],
    [{ secrt: 'x' }, 'did you mean "secret"?'],
    [{ ssl: true }, 'did you mean "tls"?'],
  ])('are rejected as a second argument: %j', async (options, message) => {
    const { address, node } = await serve(new FakeCluster());
    await expect(connect(address, options)).rejects.toThrow(message);
    expect(node.hellos).toBe(0);
  });

  it('apply when they are the second argument', async () => {
    const { address } = await serve(new FakeCluster());
    await expect(connect(address, { clusterName: 'other' })).rejects.toMatchObject({
      code: 'ERR_WRONG_CLUSTER',
    });
  });

  it.each([0, {}, { tls: false, port: undefined, openTimeoutMs: null }])(
    'are unaffected by the harmless second argument %j',
    async (extra) => {
      const { address, node } = await serve(new FakeCluster());
      const client = await connect(address, extra);
      await client.close();
      expect(node.hellos).toBe(1);
    },
  );

  it('are copied when connect() is called, so later changes have no effect', async () => {
    const { address, node } = await serve(new FakeCluster());
    const { epoch, epochId, id } = node.cluster;
    const options = { addresses: [address], lineage: { clusterId: id, epoch, epochId } };
    const connecting = connected(options);
    options.addresses.length = 0;
    options.lineage.clusterId = 'Z'.repeat(16);
    expect(await (await connecting).self()).toBe(node.id);
  });
});
