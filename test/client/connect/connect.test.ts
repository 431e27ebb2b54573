import { describe, expect, it } from 'vitest';
import { noBytes, sameBytes, utf8 } from '../../../src/base/index.ts';
import { connect } from '../../../src/client/connect/index.ts';
import { eventually } from '../../support/until.ts';
import { FakeCluster } from '../fake-cluster.ts';
import { connected, serve, silentPort } from '../fake-server.ts';
import { codeOf } from '../world.ts';

const start = (cluster = new FakeCluster()) => serve(cluster);

describe('connect()', () => {
  it('connects to the cluster in a URI', async () => {
    const { address, node } = await start();
    const client = await connected(`doozer:?ca=${address}`);
    expect(await client.set('/a', 'body', { ifAbsent: true })).toBe(1);
    expect(await client.get('/a')).toMatchObject({ body: utf8('body'), revision: 1 });
    expect(await client.self()).toBe(node.id);
  });

  it('round-trips a 1 MiB body', async () => {
    const { address } = await start();
    const client = await connected({ addresses: [address] });
    const body = Uint8Array.from({ length: 2 ** 20 }, (_, i) => i * 31);
    await client.set('/big', body, { ifAbsent: true });
    expect(sameBytes((await client.get('/big'))?.body ?? noBytes, body)).toBe(true);
  });

  it('sends the secret in the URI', async () => {
    const cluster = new FakeCluster();
    cluster.secret = 'open sesame';
    const { address } = await start(cluster);
    await connected(`doozer:?ca=${address}&sk=open+sesame`);
    expect(await codeOf(connect(`doozer:?ca=${address}&sk=x`))).toBe('ERR_ACCESS_DENIED');
    cluster.secret = 'a+b';
    await expect(connect(`doozer:?ca=${address}&sk=a+b`)).rejects.toThrow('write "%2B" for a plus');
    await expect(connect({ addresses: [address], secret: 'a+b\n' })).rejects.toThrow(
      'a line break',
    );
  });

  it('fails over on real sockets when a node dies', async () => {
    const cluster = new FakeCluster();
    const [first, second] = [await start(cluster), await start(cluster)];
    const client = await connected(`doozer:?ca=${first.address}`);
    const watch = client.watch('/**', { from: 1 });
    cluster.set('/a', '1');
    expect((await watch.next()).value?.revision).toBe(1);
    await first.stop();
    cluster.set('/a', '2');
    expect((await watch.next()).value?.revision).toBe(2);
    expect(await client.self()).toBe(second.node.id);
  });

  it('looks a name up in the boot cluster', async () => {
    const boot = await start();
    const prod = await start(Object.assign(new FakeCluster(), { name: 'prod' }));
    boot.node.cluster.set('/ctl/ns/prod/X', prod.address);
    const bootUri = `doozer:?ca=${boot.address}`;
    const client = await connected({ uri: 'doozer:?cn=prod', bootUri });
    await client.set('/a', '', { ifAbsent: true });
    expect(prod.node.cluster.revision).toBe(1);
    expect(await codeOf(connect({ uri: 'doozer:?cn=none', bootUri }))).toBe('ERR_UNREACHABLE');
  });

  it('uses the secret of the boot URI for the boot cluster, not the one in the options', async () => {
    const boot = await start(Object.assign(new FakeCluster(), { secret: 'of boot' }));
    const prod = await start(Object.assign(new FakeCluster(), { name: 'prod', secret: 'own' }));
    boot.node.cluster.set('/ctl/ns/prod/X', prod.address);
    const bootUri = `doozer:?ca=${boot.address}&sk=of+boot`;
    const client = await connected({ uri: 'doozer:?cn=prod', bootUri, secret: 'own' });
    expect(await client.self()).toBe(prod.node.id);
  });

  it.each(['ping', 'walk'])('times out while looking up a name (%s)', async (kind) => {
    const boot = await start();
    boot.node.mute = (request) => request.kind === kind;
    const bootUri = `doozer:?ca=${boot.address}`;
    const opening = connect({ uri: 'doozer:?cn=prod', bootUri, openTimeoutMs: 300 });
    await expect(opening).rejects.toThrow(
      /no response within [0-9]{1,3} ms; this error is from the boot cluster, while looking up "prod"$/,
    );
  });

  it('cancels a name lookup when the signal is aborted', async () => {
    const boot = await start();
    boot.node.mute = (request) => request.kind === 'walk';
    const abort = new AbortController();
    const bootUri = `doozer:?ca=${boot.address}`;
    const opening = codeOf(connect({ uri: 'doozer:?cn=prod', bootUri, signal: abort.signal }));
    await eventually(() => expect(boot.node.count('walk')).toBe(1));
    abort.abort();
    expect(await opening).toBe('ERR_CANCELLED');
  });

  it('ignores the cluster name if there is no boot cluster', async () => {
    const { address } = await start();
    await connected(`doozer:?cn=whatever&ca=${address}`);
    await expect(connect('doozer:?cn=whatever')).rejects.toThrow(TypeError);
  });

  it('rejects an invalid URI or timeout', async () => {
    await expect(connect('ws://127.0.0.1:8046')).rejects.toThrow('as in "doozer:?ca=HOST:PORT"');
    const infiniteTimeout = { addresses: ['127.0.0.1:1'], openTimeoutMs: Infinity };
    await expect(connect(infiniteTimeout)).rejects.toThrow(/^The openTimeoutMs must be/);
  });

  it.each([
    [{ addresses: [] }, '"addresses" is empty'],
    [{ addresses: '127.0.0.1:8046' }, 'not "127.0.0.1:8046"'],
    [{ addresses: ['db^1'] }, '"db^1" is not a valid address'],
    [{ addresses: ['h:99999'] }, '"h:99999" is not a valid address'],
    [{ addresses: ['[fe80::1%eth0]:8046'] }, '"[fe80::1%eth0]:8046" is not a valid address'],
    [{ addresses: ['h'], secret: 5 }, 'The secret must be a string'],
    [{ addresses: ['h'], clusterName: Symbol('x') }, 'The clusterName must be a string'],
    [{ addresses: ['h'], tls: 'yes' }, '"tls" must be a boolean, an object with file names'],
    [{ addresses: ['h'], signal: {} }, 'The signal must be an AbortSignal'],
    [{ uri: 5 }, 'The URI must be a string'],
  ])('rejects %j immediately and leaves no timer running', async (options, reason) => {
    const timers = () => process.getActiveResourcesInfo().filter((each) => each === 'Timeout');
    const before = timers().length;
    const refused = connect(options as Parameters<typeof connect>[0]);
    await expect(refused).rejects.toThrow(TypeError);
    await expect(refused).rejects.toThrow(reason);
    expect(timers()).toHaveLength(before);
  });

  it('tolerates a discovered address that is not valid in a URL', async () => {
    const cluster = new FakeCluster();
    const first = await start(cluster);
    cluster.node('db^1:8046');
    const client = await connected({ addresses: [` ${first.address}\r`], requestTimeoutMs: 300 });
    await first.stop();
    expect(await codeOf(client.revision())).toBe('ERR_UNREACHABLE');
  });

  it('reports the address that refused the connection', async () => {
    const { address, close } = await silentPort();
    await close();
    await expect(connect({ addresses: [address], openTimeoutMs: 300 })).rejects.toMatchObject({
      code: 'ERR_UNREACHABLE',
      message: `Cannot reach ${address}: connection refused`,
    });
  });

  it('times out on a port that accepts connections but never responds', async () => {
    const { address } = await silentPort();
    const options = { addresses: [address], openTimeoutMs: 500, connectTimeoutMs: 200 };
    await expect(connect(options)).rejects.toMatchObject({
      code: 'ERR_UNREACHABLE',
      message: `Cannot reach ${address}: no response`,
    });
  });

  it('stops connecting when the signal is aborted', async () => {
    const { address } = await silentPort();
    const abort = new AbortController();
    const opening = codeOf(connect({ addresses: [address], signal: abort.signal }));
    abort.abort();
    expect(await opening).toBe('ERR_CANCELLED');
  });
});
