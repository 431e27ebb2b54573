import { createHash } from 'node:crypto';
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import { objectUrl, resolveBucket } from '../../../src/io/object-store/bucket.ts';
import { createFetch } from '../../../src/io/object-store/connection.ts';
import { CredentialSource } from '../../../src/io/object-store/credentials.ts';
import { readProfile } from '../../../src/io/object-store/profile.ts';
import { findFreeAddress } from '../../support/free-addresses.ts';
import {
  type CredentialsServer,
  credentialsJson,
  credentialsServer,
  stsResponse,
} from './support/credentials-server.ts';
import { useS3Env } from './support/env.ts';

let home: string;
let server: CredentialsServer;
beforeEach(async () => {
  home = mkdtempSync(join(tmpdir(), 'doozer-aws-'));
  server = await credentialsServer();
});
afterEach(async () => {
  rmSync(home, { recursive: true, force: true });
  await server.close();
});

/** Every credential source is either disabled or points at this test's own files and server. */
const use = (more = {}) =>
  useS3Env('', {
    HOME: home,
    AWS_ACCESS_KEY_ID: '',
    AWS_SECRET_ACCESS_KEY: '',
    AWS_CONFIG_FILE: '~/config',
    AWS_EC2_METADATA_SERVICE_ENDPOINT: server.endpoint,
    AWS_ENDPOINT_URL_STS: server.endpoint,
    AWS_ENDPOINT_URL_SSO: server.endpoint,
    ...more,
  });
const createSource = async (more = {}) => {
  use(more);
  return new CredentialSource('eu-west-3', await createFetch(process.env, {}));
};
const find = async (more = {}) => (await createSource(more)).get();
const write = (file: string, text: string) => writeFileSync(join(home, file), text);
const keys = 'aws_access_key_id = OWN\naws_secret_access_key = S\n';

describe('credentials', () => {
  test('come from the environment, even if AWS_PROFILE is set, and otherwise from the profile', async () => {
    write('config', `\ufeff[profile backup]\r\n${keys}`);
    const given = { AWS_ACCESS_KEY_ID: 'AK\n', AWS_SECRET_ACCESS_KEY: ' SK' };
    const profile = { AWS_PROFILE: 'backup' };
    expect(await find({ ...given, ...profile })).toMatchObject({
      accessKeyId: 'AK',
      secretAccessKey: 'SK',
    });
    expect(await find(profile)).toMatchObject({ accessKeyId: 'OWN' });
  });

  test('come from a command, whose output no error quotes', async () => {
    write('answer', credentialsJson({ Version: 1 }));
    write('config', `[default]\ncredential_process = cat "${home}/answer"\n`);
    expect(await find()).toMatchObject({ accessKeyId: 'AK' });
    write('answer', 'hunter2');
    await expect(find()).rejects.toThrow(/^(?!.*hunter2)cannot fetch S3 credentials/s);
  });

  test('come from an SSO login', async () => {
    const url = 'https://sso.test/start';
    write(
      'config',
      `[default]\nsso_start_url = ${url}\nsso_region = eu-west-1\nsso_account_id = 1\nsso_role_name = r`,
    );
    mkdirSync(join(home, '.aws/sso/cache'), { recursive: true });
    write(
      `.aws/sso/cache/${createHash('sha1').update(url).digest('hex')}.json`,
      '{"accessToken":"t","expiresAt":"2099-01-01T00:00:00Z"}',
    );
    const roleCredentials = {
      accessKeyId: 'SSO',
      secretAccessKey: 'S',
      sessionToken: 'T',
      expiration: 4e12,
    };
    server.answers.set('GET /federation/credentials?account_id=1&role_name=r', {
      body: JSON.stringify({ roleCredentials }),
    });
    expect(await find()).toMatchObject({ accessKeyId: 'SSO' });
  });

  test('come from a web identity, whose token no error quotes', async () => {
    write('token', 'a.web.token');
    server.answers.set('POST /', stsResponse('AssumeRoleWithWebIdentity', 'WEB'));
    const given = { AWS_WEB_IDENTITY_TOKEN_FILE: join(home, 'token'), AWS_ROLE_ARN: 'arn:r' };
    expect(await find(given)).toMatchObject({ accessKeyId: 'WEB' });
    const pasted = { ...given, AWS_WEB_IDENTITY_TOKEN_FILE: 'opensesame' };
    await expect(find(pasted)).rejects.toThrow(/^(?!.*opensesame).*ENOENT/);
  });

  test('come from the container endpoint', async () => {
    server.answers.set('GET /role', { body: credentialsJson() });
    const given = { AWS_CONTAINER_CREDENTIALS_FULL_URI: `${server.endpoint}/role` };
    expect(await find(given)).toMatchObject({ accessKeyId: 'AK', sessionToken: 'TO' });
  });

  test("never come from the machine's role in place of a missing or failing profile", async () => {
    server.answers.set('GET /role', { body: credentialsJson() });
    write('config', '[profile broken]\ncredential_process = false\n[profile plain]\nregion = x\n');
    const as = (name: string) =>
      find({ AWS_CONTAINER_CREDENTIALS_FULL_URI: `${server.endpoint}/role`, AWS_PROFILE: name });
    await expect(as('typo')).rejects.toThrow('"typo" in AWS_PROFILE is not in');
    await expect(as('broken')).rejects.toThrow('the credential_process of the profile "broken"');
    expect(await as('plain')).toMatchObject({ accessKeyId: 'AK' });
  });

  test('come from instance metadata once it responds, unless it is disabled', async () => {
    await expect(find()).rejects.toThrow('set AWS_ACCESS_KEY_ID');
    expect(server.asked).toEqual([]);
    const source = await createSource({ AWS_EC2_METADATA_DISABLED: 'false' });
    await expect(source.get()).rejects.toThrow('cannot fetch S3 credentials');
    const roles = '/latest/meta-data/iam/security-credentials/';
    server.answers.set('PUT /latest/api/token', { body: 't' });
    server.answers.set(`GET ${roles}`, { body: 'backup\n' });
    server.answers.set(`GET ${roles}backup`, { body: credentialsJson() });
    expect(await source.get()).toMatchObject({ accessKeyId: 'AK' });
  });
});

describe('a profile with a role', () => {
  beforeEach(() =>
    write('config', `[default]\nrole_arn = r\nsource_profile = base\n[profile base]\n${keys}`),
  );

  test('assumes it once, and once more for all callers whom the store rejects', async () => {
    server.answers.set('POST /', stsResponse('AssumeRole', 'ROLE'));
    const source = await createSource();
    const [first] = await Promise.all([source.get(), source.get()]);
    expect(first).toMatchObject({ accessKeyId: 'ROLE', sessionToken: 'TO' });
    await source.get();
    expect(server.asked).toHaveLength(1);
    expect(server.asked[0].headers.authorization).toMatch(/=OWN\/\d+\/eu-west-3\/sts\//);
    await Promise.all([source.renewAfterRejection(first), source.renewAfterRejection(first)]);
    expect(server.asked).toHaveLength(2);
  });

  test.each([
    [403, 'AccessDenied', 'ERR_STORE_REFUSED'],
    [400, 'Throttling', 'ERR_STORE_UNREACHABLE'],
    [500, 'InternalFailure', 'ERR_STORE_UNREACHABLE'],
  ])('fails if STS responds with %i %s', async (status, name, code) => {
    const body = `<ErrorResponse><Error><Code>${name}</Code></Error></ErrorResponse>`;
    server.answers.set('POST /', { status, body });
    await expect(find()).rejects.toMatchObject({ code, message: expect.stringContaining(name) });
  });

  test('fails transiently if STS is unreachable', async () => {
    const address = await findFreeAddress();
    await expect(find({ AWS_ENDPOINT_URL_STS: `http://${address}` })).rejects.toMatchObject({
      code: 'ERR_STORE_UNREACHABLE',
    });
  });
});

describe('the S3 endpoint', () => {
  const url = async (name: string, more = {}) => {
    use(more);
    const bucket = resolveBucket(name, process.env, await readProfile());
    return objectUrl(bucket, bucket.region, `${bucket.prefix}a=b`).href;
  };

  test('comes from the environment, and defaults to AWS', async () => {
    expect(await url('s3://b/p/')).toBe('https://b.s3.us-east-1.amazonaws.com/p/a%3Db');
    const china = { AWS_REGION: 'cn-north-1' };
    expect(await url('s3://b.c', china)).toBe('https://s3.cn-north-1.amazonaws.com.cn/b.c/a%3Db');
    const own = { AWS_ENDPOINT_URL: 'http://minio:9000/', AWS_ENDPOINT_URL_S3: '' };
    expect(await url("s3://b/+ (é)'", own)).toBe('http://minio:9000/b/%2B%20%28%C3%A9%29%27/a%3Db');
    const ignored = { ...own, AWS_IGNORE_CONFIGURED_ENDPOINT_URLS: 'true' };
    expect(await url('s3://b', ignored)).toContain('amazonaws.com');
    await expect(url('s3://b', { AWS_ENDPOINT_URL: 'http://me:SECRET@minio' })).rejects.toThrow(
      /^(?!.*SECRET)/,
    );
  });

  test('can be set in a profile', async () => {
    write(
      'config',
      '[default]\nendpoint_url = http://all\nservices = mine\ns3 =\n  max_queue_size = 1\n[services mine]\ns3 =\n  endpoint_url = http://s3\n',
    );
    expect(await url('s3://b')).toBe('http://s3/b/a%3Db');
  });
});
