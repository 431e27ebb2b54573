import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import { objectUrl, resolveBucket } from '../../../src/io/object-store/bucket.ts';
import { CredentialSource, findCredentials } from '../../../src/io/object-store/credentials.ts';
import { parseIni } from '../../../src/io/object-store/shared-files.ts';
import { type CredentialsServer, credentialsServer } from './support/credentials-server.ts';

let home: string;
let server: CredentialsServer;
beforeEach(async () => {
  home = mkdtempSync(join(tmpdir(), 'doozer-aws-'));
  mkdirSync(join(home, '.aws'));
  server = await credentialsServer();
});
afterEach(async () => {
  rmSync(home, { recursive: true, force: true });
  await server.close();
});

/** Every credential source is either disabled or points at this test's own files and server. */
const env = (more: Readonly<Record<string, string>> = {}) => ({
  PATH: process.env['PATH'],
  HOME: home,
  AWS_EC2_METADATA_DISABLED: 'true',
  AWS_EC2_METADATA_SERVICE_ENDPOINT: server.endpoint,
  AWS_ENDPOINT_URL_STS: server.endpoint,
  ...more,
});
const find = (more: Readonly<Record<string, string>> = {}) =>
  findCredentials(env(more), 'eu-west-3');
const write = (file: string, text: string | Buffer) => writeFileSync(join(home, file), text);
const ends = '2030-01-02T03:04:05Z';
const json = (more = {}) =>
  JSON.stringify({
    AccessKeyId: 'AK',
    SecretAccessKey: 'SK',
    Token: 'TO',
    Expiration: ends,
    ...more,
  });

describe('credentials', () => {
  test('come from the environment', async () => {
    const given = {
      AWS_ACCESS_KEY_ID: 'AK\n',
      AWS_SECRET_ACCESS_KEY: ' SK',
      AWS_SESSION_TOKEN: '',
    };
    expect(await find(given)).toMatchObject({
      accessKeyId: 'AK',
      secretAccessKey: 'SK',
      sessionToken: undefined,
      expiresAtMs: null,
    });
    await expect(find({ AWS_ACCESS_KEY_ID: 'AK' })).rejects.toThrow('incomplete S3 credentials');
  });

  test('come from the shared AWS files, in the formats that editors save', async () => {
    write(
      '.aws/credentials',
      '\ufeff# mine\r\n[ default ]\r\naws_access_key_id = "AK"\r\n  aws_secret_access_key=SK/+= ; old\r\n\r\n[backup]\naws_access_key_id=AK2\naws_secret_access_key = SK2\n',
    );
    write('.aws/config', Buffer.from('\ufeff[profile backup]\nregion = eu-north-1\n', 'utf16le'));
    expect(await find()).toMatchObject({ accessKeyId: 'AK', secretAccessKey: 'SK/+=' });
    expect(await find({ AWS_PROFILE: 'backup' })).toMatchObject({ accessKeyId: 'AK2' });
    const bucket = await resolveBucket('s3://b', env({ AWS_PROFILE: 'backup' }));
    expect(bucket.region).toBe('eu-north-1');
    await expect(find({ AWS_PROFILE: 'none' })).rejects.toThrow(
      'the profile "none" in AWS_PROFILE does not exist',
    );
    write('elsewhere', '[default]\naws_access_key_id=AK3\naws_secret_access_key=SK3');
    const elsewhere = { AWS_SHARED_CREDENTIALS_FILE: '~/elsewhere' };
    expect(await find(elsewhere)).toMatchObject({ accessKeyId: 'AK3' });
  });

  test('come from a command', async () => {
    const answer = join(home, 'an answer');
    writeFileSync(answer, json({ Version: 1, Token: undefined, SessionToken: 'TO' }));
    write('.aws/config', `[default]\ncredential_process = cat "${answer}"\n`);
    expect(await find()).toMatchObject({ sessionToken: 'TO', expiresAtMs: Date.parse(ends) });
    write(
      '.aws/config',
      '[default]\ncredential_process = echo SECRET; echo log in first >&2; exit 1',
    );
    await expect(find()).rejects.toThrow(/^(?!.*SECRET).*returned no credentials: log in first$/);
  });

  test('of an SSO profile are rejected with advice to use credential_process', async () => {
    write('.aws/config', '[profile dev]\nsso_session = x\n[sso-session x]\nsso_region = y\n');
    await expect(find({ AWS_PROFILE: 'dev' })).rejects.toThrow(
      'aws configure export-credentials --profile dev --format process',
    );
  });

  test('come from a web identity', async () => {
    write('token', 'a.web.token\n');
    server.answers.set('POST /', {
      body: `<AssumeRoleWithWebIdentityResponse xmlns="https://sts.amazonaws.com/doc/2011-06-15/"><AssumeRoleWithWebIdentityResult>
        <Credentials><AccessKeyId>AK</AccessKeyId><SecretAccessKey>S&amp;K</SecretAccessKey><SessionToken>TO</SessionToken><Expiration>${ends}</Expiration></Credentials>
        </AssumeRoleWithWebIdentityResult></AssumeRoleWithWebIdentityResponse>`,
    });
    const given = {
      AWS_WEB_IDENTITY_TOKEN_FILE: join(home, 'token'),
      AWS_ROLE_ARN: 'arn:aws:iam::1:role/backup',
    };
    expect(await find(given)).toMatchObject({
      secretAccessKey: 'S&K',
      expiresAtMs: Date.parse(ends),
    });
    expect(Object.fromEntries(new URLSearchParams(server.asked[0]?.body))).toMatchObject({
      Action: 'AssumeRoleWithWebIdentity',
      RoleArn: given.AWS_ROLE_ARN,
      WebIdentityToken: 'a.web.token',
    });
    const pasted = { ...given, AWS_WEB_IDENTITY_TOKEN_FILE: 'opensesame' };
    await expect(find(pasted)).rejects.toThrow(/^(?!.*opensesame).*cannot read the token/);
    const refusal =
      '<ErrorResponse><Error><Code>ExpiredTokenException</Code></Error></ErrorResponse>';
    server.answers.set('POST /', { status: 400, body: refusal });
    await expect(find(given)).rejects.toMatchObject({ code: 'ERR_STORE_REFUSED' });
    server.answers.set('POST /', { status: 500, body: '' });
    await expect(find(given)).rejects.toMatchObject({ code: 'ERR_STORE_UNREACHABLE' });
  });

  test('come from the container endpoint, which receives the authorization token', async () => {
    server.answers.set('GET /role', { body: json() });
    write('token', 'first\n');
    const given = {
      AWS_CONTAINER_CREDENTIALS_FULL_URI: `${server.endpoint}/role`,
      AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE: join(home, 'token'),
    };
    expect(await find(given)).toMatchObject({ accessKeyId: 'AK', sessionToken: 'TO' });
    expect(server.asked[0]?.headers.authorization).toBe('first');
  });

  test('come from instance metadata, requested with a session token', async () => {
    const roles = '/latest/meta-data/iam/security-credentials/';
    server.answers.set('PUT /latest/api/token', { body: 'a token' });
    server.answers.set(`GET ${roles}`, { body: 'backup\n' });
    server.answers.set(`GET ${roles}backup`, { body: json({ Code: 'Success' }) });
    expect(await find({ AWS_EC2_METADATA_DISABLED: 'false' })).toMatchObject({ accessKeyId: 'AK' });
    expect(server.asked.slice(1).map(({ headers }) => headers['x-aws-ec2-metadata-token'])).toEqual(
      ['a token', 'a token'],
    );
    server.asked.length = 0;
    await expect(find()).rejects.toThrow('no S3 credentials found');
    expect(server.asked).toEqual([]);
  });

  test('are renewed before they expire, once for all concurrent callers', async () => {
    let given = 0;
    const inMs = [60_000, 3_600_000];
    const source = new CredentialSource(async () => {
      const expiresAtMs = Date.now() + (inMs[given++] ?? 0);
      const secretAccessKey = `SK${given}`;
      return {
        accessKeyId: 'AK',
        secretAccessKey,
        sessionToken: undefined,
        expiresAtMs,
        source: 'x',
      };
    });
    const [first] = await Promise.all([source.get(), source.get()]);
    expect(given).toBe(1);
    // The store reports that they have already expired.
    expect(
      await Promise.all([source.renewAfterRejection(first!), source.renewAfterRejection(first!)]),
    ).toEqual([true, true]);
    expect((await source.get()).secretAccessKey).toBe('SK2');
    expect(given).toBe(2);
  });
});

describe('the S3 endpoint', () => {
  const url = async (name: string, more = {}) => {
    const bucket = await resolveBucket(name, env(more));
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
      '.aws/config',
      '[default]\nendpoint_url = http://all\nservices = mine\ns3 =\n  max_queue_size = 1\n[services mine]\ns3 =\n  endpoint_url = http://s3\n',
    );
    expect(await url('s3://b')).toBe('http://s3/b/a%3Db');
    expect(parseIni('[a]\ns3 =\n  region = x\nregion = y\n').get('a')).toEqual(
      new Map([
        ['s3.region', 'x'],
        ['region', 'y'],
      ]),
    );
  });
});

describe('a profile with a role', () => {
  const own = 'aws_access_key_id = OWN\naws_secret_access_key = S\n';
  const base = '[profile base]\naws_access_key_id = BASE\naws_secret_access_key = S\n';
  beforeEach(() => {
    server.answers.set('POST /', {
      body: `<R><AccessKeyId>ROLE</AccessKeyId><SecretAccessKey>S</SecretAccessKey><SessionToken>TO</SessionToken><Expiration>${ends}</Expiration></R>`,
    });
  });
  /** Returns the signing key and the role of each call to STS. */
  const calls = () =>
    server.asked.map(({ headers, body }) => {
      const key = /Credential=(\w+)\/\d+\/eu-west-3\/sts\//.exec(headers.authorization)?.[1];
      return `${key} ${new URLSearchParams(body).get('RoleArn')}`;
    });

  test.each([
    ['its own keys', own, ['OWN r']],
    ['itself as the source', `${own}source_profile = default\n`, ['OWN r']],
    ['a source profile, despite its own keys', `${own}source_profile = base\n${base}`, ['BASE r']],
    [
      'the keys of a source that has a role too',
      `source_profile = base\n${base}role_arn = x\n`,
      ['BASE r'],
    ],
    [
      'a chain',
      `source_profile = mid\n[profile mid]\nrole_arn = m\nsource_profile = base\n${base}`,
      ['BASE m', 'ROLE r'],
    ],
  ])('assumes the role with %s', async (_, text, expected) => {
    write('.aws/config', `[default]\nrole_arn = r\n${text}`);
    expect(await find()).toMatchObject({
      accessKeyId: 'ROLE',
      sessionToken: 'TO',
      expiresAtMs: Date.parse(ends),
    });
    expect(calls()).toEqual(expected);
  });

  test('is ignored if the environment has keys, unless the profile uses those keys to assume its role', async () => {
    const given = { AWS_ACCESS_KEY_ID: 'ENV', AWS_SECRET_ACCESS_KEY: 'S' };
    write('.aws/config', `[default]\nrole_arn = r\n${own}`);
    expect(await find(given)).toMatchObject({ accessKeyId: 'ENV' });
    write('.aws/config', '[default]\nrole_arn = r\ncredential_source = Environment');
    expect(await find(given)).toMatchObject({ accessKeyId: 'ROLE' });
    expect(calls()).toEqual(['ENV r']);
  });

  test('passes its options to STS, and does not fall back to its own keys if STS rejects the request', async () => {
    write(
      '.aws/config',
      `[default]\nrole_arn = r\n${own}external_id = a&b\nduration_seconds = 900\nrole_session_name = me`,
    );
    server.answers.set('POST /', { status: 403, body: '<E><Code>AccessDenied</Code></E>' });
    await expect(find()).rejects.toThrow('the role r: the provider refused with AccessDenied');
    expect(Object.fromEntries(new URLSearchParams(server.asked[0].body))).toMatchObject({
      Action: 'AssumeRole',
      ExternalId: 'a&b',
      DurationSeconds: '900',
      RoleSessionName: 'me',
    });
  });

  test.each([
    ['', 'no credentials with which to assume r'],
    ['source_profile = none', '"none" of the profile "default" does not exist'],
    [
      'source_profile = b\n[profile b]\nrole_arn = x\nsource_profile = default',
      'loop: default, b, default',
    ],
    [
      'source_profile = b\ncredential_source = Environment',
      'both source_profile and credential_source',
    ],
    ['credential_source = Ec2', 'use Environment, EcsContainer or Ec2InstanceMetadata'],
    [`${own}mfa_serial = x`, 'needs an MFA code'],
  ])('is rejected with %j', async (text, message) => {
    write('.aws/config', `[default]\nrole_arn = r\n${text}`);
    await expect(find()).rejects.toThrow(message);
    expect(server.asked).toEqual([]);
  });
});
