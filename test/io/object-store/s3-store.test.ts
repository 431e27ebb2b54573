import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import { ClusterError, utf8 } from '../../../src/base/index.ts';
import { openStore, supportsExclusiveClaims } from '../../../src/io/object-store/index.ts';
import { openBucket } from '../../../src/io/object-store/open-bucket.ts';
import { describeStore, listNames } from '../../contracts/store.contract.ts';
import { useS3Env } from './support/env.ts';
import { type S3Request, type S3Server, s3Server } from './support/s3-server.ts';

let server: S3Server;
beforeEach(async () => {
  server = await s3Server();
});
afterEach(() => server.close());

const open = (more = {}, url = 's3://backups/some/where') => {
  useS3Env(server.endpoint, more);
  return openStore(url);
};

/** Injects `fault` into the first `times` requests with this method. */
function failFirst(times: number, method: string, fault: ReturnType<S3Server['fault']>): void {
  let left = times;
  server.fault = (asked) => (asked.method === method && left-- > 0 ? fault : undefined);
}

async function expectFailure(call: Promise<unknown>): Promise<ClusterError> {
  const error = await call.then(
    () => null,
    (reason: unknown) => reason,
  );
  if (!(error instanceof ClusterError))
    throw new Error(`expected a ClusterError, got ${String(error)}`);
  // Neither the secret nor the signature may reach a log.
  expect(error.message).not.toMatch(/SKTEST|Signature=/);
  return error;
}

describe('S3', () => {
  describeStore(() => open());

  test('paginates listings with keys that need encoding', async () => {
    useS3Env(server.endpoint);
    const store = await openBucket('s3://backups/a b+c/é&%20/', 10_000, 3);
    const names = Array.from({ length: 10 }, (_, i) => `x/${i}`);
    for (const name of names) await store.create(name, utf8(name));
    server.objects.set('a b+c/é&%20/', { bytes: Buffer.alloc(0), storedMs: 0 });
    expect([...server.objects.keys()]).toContain('a b+c/é&%20/x/0');
    expect(await listNames(store)).toEqual(names);
    expect(await listNames(store, 'x/', 'x/3')).toEqual(names.slice(4));
    expect(await store.read('x/9')).toEqual(utf8('x/9'));
    for (const name of names) await store.create(`of-${name}`, utf8(name));
    for (const name of 'abcd') await store.create(`${name}/1`, utf8(name));
    expect(await store.listTopDirectories()).toEqual(['a', 'b', 'c', 'd', 'of-x', 'x']);
  });

  test.each([
    ['the server responds with SlowDown', { status: 503, code: 'SlowDown' }],
    ['a 200 response contains an error', { status: 200, code: 'InternalError' }],
    ['another client writes the same name', { status: 409, code: 'ConditionalRequestConflict' }],
    ['a response is truncated', 'cut' as const],
    ['a response is lost', 'lost' as const],
  ])('retries when %s', async (_, fault) => {
    const store = await open();
    failFirst(2, 'PUT', fault);
    await store.create('a', utf8('some words'));
    failFirst(2, 'GET', fault);
    expect(await store.read('a')).toEqual(utf8('some words'));
    failFirst(2, 'GET', fault);
    expect(await listNames(store)).toEqual(['a']);
    failFirst(1, 'PUT', fault);
    expect(await store.createIfAbsent('b', utf8('mine'))).toBe(true);
    failFirst(1, 'PUT', fault);
    expect(await store.createIfAbsent('b', utf8('yours'))).toBe(false);
    failFirst(2, 'DELETE', fault);
    await store.remove(['a', 'b']);
    expect(server.objects.size).toBe(0);
  });

  test('determines the outcome of a claim whose responses were all lost @slow', async () => {
    const store = await open();
    failFirst(100, 'PUT', 'lost');
    expect(await store.createIfAbsent('a', utf8('mine'))).toBe(true);
    expect(await store.createIfAbsent('a', utf8('yours'))).toBe(false);
    server.fault = () => 'lost';
    expect((await expectFailure(store.createIfAbsent('b', utf8('mine')))).code).toBe(
      'ERR_OUTCOME_UNKNOWN',
    );
  });

  test('reports that a claim had no effect if it could not connect', async () => {
    const store = await open();
    await server.close();
    const error = await expectFailure(store.createIfAbsent('a', utf8('mine')));
    expect(error).toMatchObject({ code: 'ERR_STORE_UNREACHABLE', effect: 'none' });
    expect(error.message).toContain('ECONNREFUSED');
  });

  test('detects servers without exclusive claims', async () => {
    const store = await open();
    server.ignoresConditions = true;
    expect(await supportsExclusiveClaims(store)).toBe(false);
    server.fault = ({ headers }) =>
      headers['if-none-match'] ? { status: 501, code: 'NotImplemented' } : undefined;
    expect(await supportsExclusiveClaims(store)).toBe(false);
    // The store does not try the condition again.
    const countBefore = server.asked.length;
    expect(await store.createIfAbsent('next', utf8('x'))).toBe(true);
    expect(server.asked.length - countBefore).toBe(1);
    server.fault = () => ({ status: 403, code: 'AccessDenied' });
    expect((await expectFailure(supportsExclusiveClaims(store))).code).toBe('ERR_STORE_REFUSED');
  });

  test('adopts the clock of the server and the region of the bucket', async () => {
    server.aheadMs = -7_200_000;
    server.region = 'eu-west-3';
    const store = await open();
    await store.create('a', utf8('x'));
    expect(server.asked).toHaveLength(3);
    await store.create('b', utf8('x'));
    expect(server.asked).toHaveLength(4);
    expect(Math.abs((await store.nowMs()) - (Date.now() - 7_200_000))).toBeLessThan(60_000);
  });

  test('checks the permission to write without storing an object, and not again soon', async () => {
    const store = await open();
    server.fault = () => ({ status: 403, code: 'AccessDenied' });
    expect((await expectFailure(store.checkWritable('a'))).message).toContain('s3:PutObject');
    server.fault = () => undefined;
    await store.checkWritable('a');
    await store.checkWritable('b');
    expect([server.asked.length, server.objects.size]).toEqual([2, 0]);
  });

  test('reloads the credentials when the server rejects them', async () => {
    const file = join(mkdtempSync(join(tmpdir(), 'doozer-keys-')), 'credentials');
    const write = (key: string) =>
      writeFileSync(file, `[default]\naws_access_key_id=${key}\naws_secret_access_key=SK${key}`);
    const store = await open({
      AWS_ACCESS_KEY_ID: '',
      AWS_SECRET_ACCESS_KEY: '',
      AWS_SHARED_CREDENTIALS_FILE: file,
    });
    write('AKTEST');
    await store.create('a', utf8('x'));
    server.accessKeys = ['AKNEW'];
    expect((await expectFailure(store.create('b', utf8('x')))).message).toContain(
      'from the profile "default"',
    );
    write('AKNEW');
    await store.create('b', utf8('x'));
    rmSync(dirname(file), { recursive: true });
  });

  test('reports a failed TLS connection', async () => {
    const store = await open({ AWS_ENDPOINT_URL: server.endpoint.replace('http', 'https') });
    const error = await expectFailure(store.read('a'));
    expect(error.code).toBe('ERR_STORE_REFUSED');
    expect(error.message).toContain('NODE_EXTRA_CA_CERTS');
  });

  test('times out a request that hangs', async () => {
    useS3Env(server.endpoint);
    const store = await openBucket('s3://backups', 50);
    server.fault = () => 'stall';
    const error = await expectFailure(store.read('a'));
    expect(error.code).toBe('ERR_STORE_UNREACHABLE');
    expect(error.message).toContain('no progress for 50 ms');
  });

  test.each([
    [{ status: 403, code: 'AccessDenied' }, /s3:PutObject/],
    [{ status: 404, code: 'NoSuchBucket' }, /create it/],
    [{ status: 403, code: 'InvalidObjectState' }, /"some\/where\/a" in .* cold storage/],
    [{ status: 403, code: 'QuotaExceeded' }, /store is full/],
    [{ status: 400, code: 'ExpiredToken' }, /expired: .* \(from the environment/],
    [{ status: 403, code: 'SignatureDoesNotMatch' }, /secret key/],
    [{ status: 400, code: 'SomeRegion', more: '<Region>example.com/</Region>' }, /SomeRegion/],
    [{ status: 400, code: 'SomethingNew' }, /SomethingNew, "It says SomethingNew"/],
  ])('says what to do about %o', async (fault, pattern) => {
    server.fault = () => fault;
    const store = await open();
    const error = await expectFailure(store.create('a', utf8('x')));
    expect(error.code).toBe('ERR_STORE_REFUSED');
    expect(error.message).toMatch(pattern);
    expect(store.name).toBe('s3://backups/some/where');
    expect(error.message).toContain(`${store.name} at ${new URL(server.endpoint).host}`);
  });

  test.each([
    ['', /paginated listings/],
    ['<NextContinuationToken>again</NextContinuationToken>', /paginated listings/],
  ])('stops listing when a truncated page ends with %j', async (next, pattern) => {
    server.page = `<ListBucketResult><IsTruncated>true</IsTruncated>${next}</ListBucketResult>`;
    expect((await expectFailure(listNames(await open()))).message).toMatch(pattern);
  });

  test('skips unrelated keys that are not UTF-8', async () => {
    const [foreign, own] = ['some/where/caf%E9', 'some/where/a'].map(
      (key) => `<Contents><Key>${key}</Key><Size>1</Size></Contents>`,
    );
    server.page = `<ListBucketResult><EncodingType>url</EncodingType>${own}${foreign}</ListBucketResult>`;
    expect(await listNames(await open())).toEqual(['a']);
  });

  test('rejects a web server that responds with 200 to everything', async () => {
    server.fault = () => ({ status: 200, code: '' });
    const store = await open();
    expect((await expectFailure(store.create('a', utf8('x')))).message).toContain(
      'AWS_ENDPOINT_URL',
    );
    await expectFailure(listNames(store));
  });

  test('sends only headers that every server accepts', async () => {
    const store = await open();
    await store.create('a', utf8('x'));
    const [{ headers }] = server.asked as [S3Request];
    expect(headers).toMatchObject({ 'content-length': '1', 'accept-encoding': 'identity' });
    expect(Object.keys(headers).join()).not.toMatch(/transfer-encoding|checksum|trailer/);
  });
});

describe('a bucket URL', () => {
  test.each([
    's3://',
    's3:///x',
    's3://AK:SECRET@bucket/x',
    's3://bucket/x?secret=SECRET',
    's3://bucket/a/../b',
  ])('is invalid: "%s"', async (url) => {
    const error = await expectFailure(open({}, url));
    expect(error.code).toBe('ERR_BAD_ARGUMENT');
    expect(error.message).not.toContain('SECRET');
  });
});
