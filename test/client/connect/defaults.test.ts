import { afterEach, expect, it, vi } from 'vitest';
import { withDefaultCluster } from '../../../src/client/connect/defaults.ts';
import { connect } from '../../../src/client/connect/index.ts';
import { parseUri } from '../../../src/client/discovery/index.ts';
import { FakeCluster } from '../fake-cluster.ts';
import { connected, serve } from '../fake-server.ts';

afterEach(() => vi.unstubAllEnvs());

it('connects to DOOZER_URI if the call names no cluster', async () => {
  const { address, node } = await serve(new FakeCluster());
  vi.stubEnv('DOOZER_URI', `\ufeffhttp://${address}/\r`);
  for (const args of [[], [{}], [{ client: 'shop' }]]) {
    const client = await connect(...args);
    expect(await client.self()).toBe(node.id);
    await client.close();
  }
});

it('ignores the environment if the call names a cluster', async () => {
  const { address, node } = await serve(new FakeCluster());
  vi.stubEnv('DOOZER_URI', 'not a URI');
  expect(await (await connected(`http://${address}`)).self()).toBe(node.id);
  await expect(connect()).rejects.toThrow('Invalid DOOZER_URI');
});

it.each([
  undefined,
  null,
  '',
  { uri: undefined },
  { addresses: undefined },
  { addresses: [] },
  { host: 'db', port: 8046 },
  [[]],
  new URL('http://db:8046'),
  Promise.resolve('db'),
])('does not take %o for the default cluster', async (where) => {
  vi.stubEnv('DOOZER_URI', (await serve(new FakeCluster())).address);
  await expect(connect(where)).rejects.toThrow(TypeError);
});

it.each(['', '\r'])('does not take the DOOZER_URI %j for the default cluster', async (uri) => {
  vi.stubEnv('DOOZER_URI', uri);
  expect(() => withDefaultCluster({}, process.env)).toThrow('DOOZER_URI is set but empty');
  await (await connect((await serve(new FakeCluster())).address)).close();
});

it('completes the options as the command line does', () => {
  expect(withDefaultCluster({}, {})).toEqual({ addresses: ['127.0.0.1:8046'] });
  const files = { DOOZER_TLSCA: 'ca', DOOZER_TLSCERT: 'cert', DOOZER_TLSKEY: 'key' };
  expect(withDefaultCluster({}, { ...files, DOOZER_URI: 'a' })).toEqual({ uri: 'a' });
  expect(withDefaultCluster({}, { ...files, DOOZER_URI: 'doozers:?ca=a&tlsca=own' }).tls).toEqual({
    caFile: 'own',
    certFile: 'cert',
    keyFile: 'key',
  });
  const own = withDefaultCluster({ tls: { caFile: 'own' } }, { ...files, DOOZER_URI: 'https://a' });
  expect(own.tls).toEqual({ caFile: 'own', certFile: 'cert', keyFile: 'key' });
  const named = { ...files, DOOZER_URI: 'doozer:?cn=a', DOOZER_BOOT_URI: 'https://b' };
  expect(withDefaultCluster({}, named)).toMatchObject({
    bootUri: 'https://b',
    tls: { caFile: 'ca' },
  });
});

it('parses URLs, and never drops TLS or shows a password', () => {
  expect(parseUri('HTTPS://a:1/, https://b, [::1]:2')).toMatchObject({
    addresses: ['a:1', 'b:8046', '[::1]:2'],
    tls: {},
  });
  for (const text of [
    'http://a,https://b',
    'https://a,http://b',
    'http://me:hunter2@a',
    'http://a/v1',
    'http://',
  ]) {
    expect(parseUri(text).reason, text).toMatch(
      /^every URL must have the form https?:\/\/HOST:PORT;/,
    );
    expect(parseUri(text).reason).not.toContain('hunter2');
  }
});
