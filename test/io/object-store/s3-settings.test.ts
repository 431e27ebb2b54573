import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { globalAgent } from 'node:http';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { inspect } from 'node:util';
import { afterEach, beforeEach, describe, expect, onTestFinished, test, vi } from 'vitest';
import { utf8 } from '../../../src/base/index.ts';
import { objectUrl, resolveBucket } from '../../../src/io/object-store/bucket.ts';
import { openStore, verifyStore } from '../../../src/io/object-store/index.ts';
import { readProfile } from '../../../src/io/object-store/profile.ts';
import { proxyFor } from '../../../src/io/object-store/proxy-choice.ts';
import { redirectTarget } from '../../../src/io/object-store/s3-client.ts';
import { listNames } from '../../contracts/store.contract.ts';
import { pemFile } from '../../support/certificates.ts';
import { credentialsJson, credentialsServer, stsResponse } from './support/credentials-server.ts';
import { useS3Env } from './support/env.ts';
import { forwardProxy, tlsFront } from './support/network.ts';
import { type S3Server, s3Server } from './support/s3-server.ts';

let server: S3Server;
let directory: string;
beforeEach(async () => {
  server = await s3Server();
  directory = mkdtempSync(join(tmpdir(), 'doozer-s3-'));
});
afterEach(async () => {
  rmSync(directory, { recursive: true });
  await server.close();
});

const open = (more = {}, endpoint = server.endpoint) => {
  useS3Env(endpoint, more);
  return openStore('s3://backups/é +');
};
const file = (name: string, content: string | Buffer) => {
  writeFileSync(join(directory, name), content);
  return join(directory, name);
};
const config = (text: string) => ({ AWS_CONFIG_FILE: file('config', `[default]\n${text}`) });
const refusal = (text: string) => ({
  code: 'ERR_STORE_REFUSED',
  message: expect.stringContaining(text),
});

/** Uses every kind of request, with a body that is large enough to be streamed. */
async function exercise(store) {
  const body = Buffer.alloc(200_000, 'x');
  await store.create('a/1', body);
  await store.create('b/1', utf8('other'));
  expect(body.equals(await store.read('a/1'))).toBe(true);
  expect(await listNames(store, 'a/')).toEqual(['a/1']);
  await store.remove(['a/1']);
  expect(await store.read('a/1')).toBeNull();
}

describe('addressing style', () => {
  test.each([
    ['virtual', 'https://s3.test', 'b', 'https://b.s3.test/k'],
    ['Virtual', 'http://s3.test:9000/base/', 'a.b', 'http://a.b.s3.test:9000/base/k'],
    ['virtual', 'https://s3.test', 'a.b', 'https://s3.test/a.b/k'],
    ['virtual', 'http://127.0.0.1:9000', 'b', 'http://127.0.0.1:9000/b/k'],
    ['virtual', 'http://[::1]:9000', 'b', 'http://[::1]:9000/b/k'],
    ['auto', 'https://s3.test', 'b', 'https://s3.test/b/k'],
    ['auto', '', 'Old_Name', 'https://s3.r.amazonaws.com/Old_Name/k'],
    ['path', '', 'b', 'https://s3.r.amazonaws.com/b/k'],
  ])('%s at "%s" for the bucket %s gives the URL %s', async (style, endpoint, name, expected) => {
    useS3Env(endpoint, config(`s3 =\n  addressing_style = ${style}\n`));
    const bucket = resolveBucket(`s3://${name}`, process.env, await readProfile());
    expect(objectUrl(bucket, 'r', 'k').href).toBe(expected);
  });

  test('rejects an unknown style', async () => {
    await expect(open({ DOOZER_S3_ADDRESSING_STYLE: 'host' })).rejects.toThrow(
      'use auto, virtual or path',
    );
  });
});

describe('CA bundle', () => {
  test('comes from the environment, or else from the profile @slow', async () => {
    const endpoint = `https://127.0.0.1:${await tlsFront(server.endpoint)}`;
    const utf16 = Buffer.from(
      `\ufeff${readFileSync(pemFile('both-cas'), 'utf8').replaceAll('\n', '\r\n')}`,
      'utf16le',
    );
    const profile = config(`ca_bundle = ${file('ca.pem', utf16)}`);
    await exercise(await open(profile, endpoint));
    await exercise(await open({ AWS_CA_BUNDLE: pemFile('ca') }, endpoint));
    const wrong = await open({ ...profile, AWS_CA_BUNDLE: pemFile('ca2') }, endpoint);
    await expect(wrong.read('a')).rejects.toMatchObject(refusal('AWS_CA_BUNDLE'));
  });

  test('must be a readable file with certificates', async () => {
    await expect(open({ AWS_CA_BUNDLE: join(directory, 'none') })).rejects.toThrow(
      'cannot be read (ENOENT)',
    );
    await expect(open({ AWS_CA_BUNDLE: pemFile('node-key') })).rejects.toThrow('no certificate');
  });
});

describe('proxy', () => {
  test('tunnels HTTPS with a login, and the client verifies the name of a virtual host @slow', async () => {
    const port = await tlsFront(server.endpoint, 'wildcard');
    const { address, seen } = await forwardProxy('me:p@ss');
    const env = { HTTPS_PROXY: `http://me:p%40ss@${address}`, AWS_CA_BUNDLE: pemFile('wildcard') };
    const endpoint = `https://shop.example:${port}`;
    await exercise(await open({ ...env, DOOZER_S3_ADDRESSING_STYLE: 'virtual' }, endpoint));
    expect(new Set(seen)).toEqual(new Set([`CONNECT backups.shop.example:${port}`]));
    await expect((await open(env, endpoint)).read('a')).rejects.toMatchObject(refusal('ALTNAME'));
  });

  test("is not chosen by Node's global agent, which follows NODE_USE_ENV_PROXY", async () => {
    const addRequest = vi.spyOn(globalAgent, 'addRequest');
    onTestFinished(() => addRequest.mockRestore());
    await exercise(await open());
    expect(addRequest).not.toHaveBeenCalled();
  });

  test('forwards plain HTTP without a tunnel', async () => {
    const { address, seen } = await forwardProxy();
    const endpoint = server.endpoint.replace('127.0.0.1', 's3.test');
    await exercise(await open({ http_proxy: address }, endpoint));
    expect(seen[0]).toBe(`PUT ${new URL(endpoint).host}`);
  });

  test.each(['https://127.0.0.1', 'http://s3.test'])(
    'reports a rejected proxy login for %s without revealing the password',
    async (origin) => {
      const endpoint = `${origin}:${new URL(server.endpoint).port}`;
      const { address } = await forwardProxy('me:right');
      const proxy = `http://me:hunter2@${address}`;
      const store = await open({ HTTPS_PROXY: proxy, HTTP_PROXY: proxy }, endpoint);
      const error = await store.create('a', utf8('x')).catch((reason) => reason);
      expect(error).toMatchObject(refusal(`proxy ${address}, which responded with status 407`));
      expect(inspect(error, { depth: null })).not.toContain('hunter2');
    },
  );

  test('carries requests to STS, but not those for instance metadata', async () => {
    const provider = await credentialsServer();
    onTestFinished(provider.close);
    const roles = 'GET /latest/meta-data/iam/security-credentials/';
    provider.answers.set('PUT /latest/api/token', { body: 't' });
    provider.answers.set(roles, { body: 'role' });
    provider.answers.set(`${roles}role`, { body: credentialsJson() });
    provider.answers.set('POST /', stsResponse('AssumeRole', 'AKTEST'));
    const sts = await tlsFront(provider.endpoint);
    const { address, seen } = await forwardProxy();
    const store = await open({
      ...config('role_arn = arn:r\ncredential_source = Ec2InstanceMetadata'),
      AWS_ACCESS_KEY_ID: '',
      AWS_SECRET_ACCESS_KEY: '',
      AWS_EC2_METADATA_DISABLED: 'false',
      // The same loopback mock, in a notation that is not exempt from HTTP_PROXY.
      AWS_EC2_METADATA_SERVICE_ENDPOINT: provider.endpoint.replace(
        '127.0.0.1',
        '[::ffff:127.0.0.1]',
      ),
      AWS_ENDPOINT_URL_STS: `https://127.0.0.1:${sts}`,
      AWS_CA_BUNDLE: pemFile('ca'),
      HTTPS_PROXY: address,
      HTTP_PROXY: address,
    });
    expect(await store.read('a')).toBeNull();
    expect(seen).toEqual([`CONNECT 127.0.0.1:${sts}`]);
  });

  test.each([
    ['https://a.s3.test', '', true],
    ['https://a.s3.test', '*', false],
    ['https://a.s3.test', 'other, S3.test', false],
    ['https://a.s3.test', '.s3.test', false],
    ['https://a.s3.test', '*.s3.test', false],
    ['https://as3.test', 's3.test,', true],
    ['https://s3.test', 's3.test:443', false],
    ['https://s3.test:9000', 's3.test:443', true],
    ['https://10.1.2.3', '10.0.0.0/8', false],
    ['https://11.1.2.3', '10.0.0.0/8,11.0.0.0/99,fd00::/8', true],
    ['https://[fd00::1]', 'fd00::1', false],
    ['https://[fd00::1]:9000', '[fd00::1]:9000', false],
    ['http://localhost:9000', '', false],
    ['http://127.0.0.1:9000', '', false],
  ])('is selected for %s with NO_PROXY="%s": %s', (url, exceptions, expected) => {
    const env = { HTTPS_PROXY: 'p:1', HTTP_PROXY: 'p:1', NO_PROXY: exceptions };
    expect(proxyFor(new URL(url), env) !== null).toBe(expected);
  });

  test('is selected by scheme, prefers the lower-case variable, and must be HTTP', () => {
    const url = new URL('https://s3.test');
    expect(proxyFor(url, { HTTP_PROXY: 'p:1' })).toBeNull();
    expect(proxyFor(url, { HTTPS_PROXY: 'p:1', https_proxy: 'q:2' })?.host).toBe('q:2');
    expect(() => proxyFor(url, { HTTPS_PROXY: 'socks5://p:1' })).toThrow(
      'HTTPS_PROXY is not a URL',
    );
  });
});

describe('server-side encryption', () => {
  const header = 'x-amz-server-side-encryption';

  test.each([
    [{ DOOZER_S3_SSE: 'aes256 ' }, 'AES256', undefined],
    [{ DOOZER_S3_SSE_KMS_KEY_ID: 'alias/backup' }, 'aws:kms', 'alias/backup'],
    [{ DOOZER_S3_SSE: 'aws:kms:dsse', DOOZER_S3_SSE_KMS_KEY_ID: 'k' }, 'aws:kms:dsse', 'k'],
  ])('%j adds signed headers to uploads only', async (env, algorithm, keyId) => {
    const store = await open(env);
    await exercise(store);
    expect(await store.createIfAbsent('c', utf8('x'))).toBe(true);
    for (const { method, headers } of server.asked) {
      const sent = [headers[header], headers[`${header}-aws-kms-key-id`]];
      expect(sent).toEqual(method === 'PUT' ? [algorithm, keyId] : [undefined, undefined]);
      expect(headers.authorization.includes(header)).toBe(method === 'PUT');
    }
  });

  test('fails if the server ignores it', async () => {
    server.encrypts = false;
    await expect(verifyStore(await open({ DOOZER_S3_SSE: 'AES256' }))).rejects.toMatchObject(
      refusal('without confirming'),
    );
  });

  test.each([
    [{ DOOZER_S3_SSE: 'true' }, 'use AES256, aws:kms or aws:kms:dsse'],
    [{ DOOZER_S3_SSE: 'AES256', DOOZER_S3_SSE_KMS_KEY_ID: 'k' }, 'needs DOOZER_S3_SSE=aws:kms'],
    [{ DOOZER_S3_SSE_KMS_KEY_ID: 'a\nb' }, 'Invalid DOOZER_S3_SSE_KMS_KEY_ID'],
  ])('rejects %j', (env, message) => expect(open(env)).rejects.toThrow(message));
});

describe('redirects and retries', () => {
  const redirect = (status: number, endpoint: string) => {
    server.fault = ({ key }) => {
      const location = `${endpoint}/backups/${key.split('/').map(encodeURIComponent).join('/')}?rk=1`;
      return { status, code: 'TemporaryRedirect', headers: { location } };
    };
  };

  test.each([307, 308])('follows %i for every method, also to another region', async (status) => {
    const target = await s3Server();
    onTestFinished(target.close);
    target.region = 'eu-west-1';
    redirect(status, target.endpoint);
    const store = await open();
    await exercise(store);
    expect([...target.objects.keys()]).toEqual(['é +/b/1']);
    server.fault = () => undefined;
    server.region = target.region;
    expect(await store.read('b/1')).toBeNull();
  });

  test('stops a redirect loop', async () => {
    redirect(307, server.endpoint);
    await expect((await open()).read('a')).rejects.toMatchObject(
      refusal('redirects more than 5 times'),
    );
  });

  test.each([
    ['http://s3.test/b/k', 'unencrypted'],
    ['https://b.s3.test/', 'another object'],
    ['file:///b/k', 'invalid location'],
    ['https://', 'invalid location'],
  ])('refuses the location %s', (location, message) => {
    expect(() => redirectTarget(new URL('https://s3.test/b/k'), location, 'k')).toThrow(message);
  });

  test.each([520, 522, 524, 530])('retries after status %i', async (status) => {
    server.fault = () => (server.asked.length === 1 ? { status, code: '' } : undefined);
    await (await open()).create('a', utf8('x'));
    expect(server.objects.size).toBe(1);
  });
});

describe('verifying a store', () => {
  const emptyPage = '<ListBucketResult></ListBucketResult>';

  test('waits for a new object to appear in listings, and removes it afterwards', async () => {
    server.fault = () => {
      server.page = server.asked.length < 5 ? emptyPage : '';
      return undefined;
    };
    await verifyStore(await open(), 1);
    expect(server.objects.size).toBe(0);
  });

  test('fails if listing is denied or omits the object', async () => {
    server.page = emptyPage;
    await expect(verifyStore(await open(), 1)).rejects.toMatchObject(refusal('listing omits'));
    server.fault = ({ key }) => (key === '' ? { status: 403, code: 'AccessDenied' } : undefined);
    await expect(verifyStore(await open(), 1)).rejects.toMatchObject(refusal('s3:ListBucket'));
  });
});
