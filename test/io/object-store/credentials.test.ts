import { mkdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { beforeEach, describe, expect, onTestFinished, test, vi } from 'vitest';
import { limits } from '../../../src/base/index.ts';
import { objectUrl, resolveBucket } from '../../../src/io/object-store/bucket.ts';
import { createSender } from '../../../src/io/object-store/connection.ts';
import { CredentialCache } from '../../../src/io/object-store/credentials/cache.ts';
import { getContainerUrl } from '../../../src/io/object-store/credentials/container.ts';
import { CredentialFetcher } from '../../../src/io/object-store/credentials/fetcher.ts';
import { readProfile } from '../../../src/io/object-store/profile.ts';
import { findFreeAddress } from '../../support/free-addresses.ts';
import { createHome, keyLines, roles, sources } from './support/credential-sources.ts';
import { credentialsJson, stsResponse } from './support/credentials-server.ts';

let fixture: Awaited<ReturnType<typeof createHome>>;
let { home, server, write, use } = {} as typeof fixture;
beforeEach(async () => {
  fixture = await createHome();
  ({ home, server, write, use } = fixture);
});

const createFetcher = async (more = {}) => {
  use(more);
  return new CredentialFetcher('eu-west-3', await createSender(process.env, {}), 60_000);
};
const find = async (more = {}) => (await createFetcher(more)).fetch();
const failure = (code: string, text: string) => ({ code, message: expect.stringContaining(text) });
const refusal = (text: string) => failure('ERR_STORE_REFUSED', text);
const outage = (text: string) => failure('ERR_STORE_UNREACHABLE', text);
const own = keyLines('OWN');
const environmentKeys = { AWS_ACCESS_KEY_ID: 'ENV', AWS_SECRET_ACCESS_KEY: 'S' };
const expiresAtMs = Date.parse('2099-01-02T03:04:05Z');

describe('credentials', () => {
  test('come from the environment, even if AWS_PROFILE is set, and otherwise from the profile', async () => {
    write('config', `\ufeff[profile backup]\r\n${own}`);
    const given = { AWS_ACCESS_KEY_ID: 'AK\n', AWS_SECRET_ACCESS_KEY: ' SK' };
    const profile = { AWS_PROFILE: 'backup' };
    expect(await find({ ...given, ...profile })).toMatchObject({
      accessKeyId: 'AK',
      secretAccessKey: 'SK',
      sessionToken: '',
      expiresAtMs: Infinity,
    });
    expect(await find(profile)).toMatchObject({ accessKeyId: 'OWN' });
  });

  test('come from the shared files, in the formats that editors save', async () => {
    write(
      'credentials',
      '\ufeff# mine\r\n[ default ]\r\naws_access_key_id = AK\r\n  aws_secret_access_key=SK/+= ; old\r\n\r\n[backup]\naws_access_key_id=AK2\naws_secret_access_key = SK2\n',
    );
    expect(await find()).toMatchObject({ accessKeyId: 'AK', secretAccessKey: 'SK/+=' });
    expect(await find({ AWS_PROFILE: 'backup' })).toMatchObject({ accessKeyId: 'AK2' });
  });

  test.each([
    'aws_access_key_id: OWN\naws_secret_access_key : S',
    'AWS_ACCESS_KEY_ID = OWN\nAWS_SECRET_ACCESS_KEY = S',
    '  output =\n  aws_access_key_id = OWN\n  aws_secret_access_key = S',
    '\ts3 =\n\t\taddressing_style = path\n\taws_access_key_id = OWN\n\taws_secret_access_key = S',
    `region = x\n[DEFAULT]\n${own}`,
    `role_arn =\nnot a setting\n${own}`,
    `${own}[other\n${keyLines('OTHER')}`,
  ])('come from the profile %j', async (text) => {
    write('credentials', `[default]# mine\n${text}`);
    expect(await find()).toMatchObject({ accessKeyId: 'OWN', secretAccessKey: 'S' });
  });

  test('come from the profile of AWS_PROFILE, or else of AWS_DEFAULT_PROFILE', async () => {
    write('config', `[profile  "my own"]\n${own}[profile b]\n${keyLines('B')}`);
    const env = { AWS_DEFAULT_PROFILE: 'my own' };
    expect(await find(env)).toMatchObject({ accessKeyId: 'OWN' });
    expect(await find({ ...env, AWS_PROFILE: 'b' })).toMatchObject({ accessKeyId: 'B' });
  });

  test('come from a command that continues on the next line', async () => {
    const answer = write('answer', credentialsJson({ Version: 1 }));
    write('config', `[default]\ncredential_process = cat\n  ${answer}\n`);
    expect(await find()).toMatchObject({ accessKeyId: 'AK' });
  });

  test("come from the STS endpoint of AWS_DEFAULT_PROFILE's profile", async () => {
    server.answers.set('POST /', stsResponse('AssumeRole', 'ROLE'));
    const role = `role_arn: r\nsource_profile: b\nendpoint_url: ${server.endpoint}\nuse_fips_endpoint: true`;
    write('config', `[profile a]\n${role}\n[profile b]\n${own}`);
    // The proxy keeps a request for AWS on this machine.
    const env = { AWS_DEFAULT_PROFILE: 'a', AWS_ENDPOINT_URL: '', https_proxy: server.endpoint };
    expect(await find(env)).toMatchObject({ accessKeyId: 'ROLE' });
  });

  test.each(Object.keys(sources))('come from %s, whose 503 is temporary', async (name) => {
    const { env, key = 'OWN', request } = sources[name](fixture);
    const fetcher = await createFetcher(env);
    server.faults.set(request, Array(2).fill({ status: 503, body: '' }));
    await expect(fetcher.fetch()).rejects.toMatchObject(outage('status'));
    server.faults.clear();
    expect(await fetcher.fetch()).toMatchObject({ accessKeyId: key });
  });

  test('are temporarily unavailable while the token of an SSO session cannot be refreshed', async () => {
    sources['an SSO session'](fixture);
    server.answers.set('POST /token', { status: 503, body: '' });
    const fetcher = await createFetcher();
    await expect(fetcher.fetch()).rejects.toMatchObject(outage('status 503'));
    await expect(fetcher.fetch()).rejects.toMatchObject(outage('status 503'));
  });

  test('need an operator if the SSO login is missing', async () => {
    sources['SSO'](fixture);
    rmSync(join(home, '.aws'), { recursive: true });
    await expect(find()).rejects.toMatchObject(refusal('aws sso login'));
  });

  test('come from a command, with their session token and expiry', async () => {
    const answer = write('an answer', credentialsJson({ Version: 1, SessionToken: 'ST' }));
    write('config', `[default]\ncredential_process = cat "${answer}"\n`);
    expect(await find()).toMatchObject({ accessKeyId: 'AK', sessionToken: 'ST', expiresAtMs });
  });

  test.each([
    ['echo hunter2; echo log in first >&2; exit 1', outage('status 1: "log in first"')],
    ['echo hunter2', refusal('its output is not JSON')],
    ['no-such-command hunter2', refusal('no-such-command')],
    ['yes hunter2', outage('printed too much')],
  ])('do not come from `%s`, whose output no error quotes', async (command, expected) => {
    write('config', `[default]\ncredential_process = ${command}\n`);
    const error = await find().catch((error) => error);
    expect(error).toMatchObject(expected);
    expect(error.message).toMatch(/^(?!.*hunter2).*credential_process of the profile "default"/s);
    expect(server.asked).toEqual([]);
  });

  test('come from a web identity, whose token no error quotes', async () => {
    const { env } = sources['a web identity'](fixture);
    expect(await find(env)).toMatchObject({ accessKeyId: 'OWN', expiresAtMs });
    expect(Object.fromEntries(new URLSearchParams(server.asked[0].body))).toMatchObject({
      Action: 'AssumeRoleWithWebIdentity',
      RoleArn: 'arn:r',
      WebIdentityToken: 'a.web.token',
    });
    const pasted = { ...env, AWS_WEB_IDENTITY_TOKEN_FILE: 'opensesame' };
    await expect(find(pasted)).rejects.toThrow(/^(?!.*opensesame).*ENOENT/);
    write('config', `[default]\nrole_arn = r\nweb_identity_token_file = ${home}/token`);
    expect(await find()).toMatchObject({ accessKeyId: 'OWN' });
    const body = '<ErrorResponse><Error><Code>ExpiredTokenException</Code></Error></ErrorResponse>';
    server.answers.set('POST /', { status: 400, body });
    await expect(find()).rejects.toMatchObject(refusal('ExpiredTokenException'));
  });

  test('come from the container endpoint, which receives the authorization token', async () => {
    const { env, request } = sources["the container's endpoint"](fixture);
    const given = { ...env, AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE: write('token', 'first\n') };
    expect(await find(given)).toMatchObject({ accessKeyId: 'OWN', sessionToken: 'TO' });
    expect(server.asked[0].headers.authorization).toBe('first');
    server.faults.set(request, [{ status: 403, body: '' }, { body: 'hunter2' }]);
    await expect(find(given)).rejects.toMatchObject(refusal('403'));
    await expect(find(given)).rejects.toThrow(/^(?!.*hunter2).*not JSON/);
  });

  test('come unencrypted only from a local endpoint of the container', () => {
    const full = (url: string) =>
      getContainerUrl('x', { AWS_CONTAINER_CREDENTIALS_FULL_URI: url }).href;
    const relative = (path: string) =>
      getContainerUrl('x', { AWS_CONTAINER_CREDENTIALS_RELATIVE_URI: path }).href;
    for (const url of ['https://a.test/', 'http://169.254.170.23/', 'http://[::1]/'])
      expect(full(url)).toBe(url);
    expect(relative('/v2')).toBe('http://169.254.170.2/v2');
    expect(() => full('http://127.0.0.1.test/')).toThrow('HTTPS or a local address');
    expect(() => relative('@a.test/')).toThrow('must start with a slash');
  });

  test('come from instance metadata, requested with a session token, unless it is disabled', async () => {
    write(
      'config',
      `[profile plain]\nregion = x\noutput =\n[profile other]\naws_access_key_id =\n`,
    );
    const disabled = { AWS_EC2_METADATA_DISABLED: 'true' };
    await expect(find(disabled)).rejects.toMatchObject(refusal('no S3 credentials found'));
    expect(server.asked).toEqual([]);
    expect(await find({ AWS_PROFILE: 'plain' })).toMatchObject({ accessKeyId: 'MACHINE' });
    const tokens = server.asked.slice(1).map(({ headers }) => headers['x-aws-ec2-metadata-token']);
    expect(tokens).toEqual(['a token', 'a token']);
  });

  test('are temporarily unavailable if the metadata service fails to issue its token', async () => {
    server.faults.set('PUT /latest/api/token', [{ status: 503, body: '' }]);
    server.faults.set(`GET ${roles}`, [{ status: 401, body: '' }]);
    await expect(find()).rejects.toMatchObject(outage('status 401'));
  });

  test("come from a profile once it exists, and never from the machine's role after that", async () => {
    server.faults.set(`GET ${roles}`, [{ status: 404, body: '' }]);
    const fetcher = await createFetcher();
    await expect(fetcher.fetch()).rejects.toMatchObject(refusal('no S3 credentials found'));
    for (const [text, accessKeyId] of [
      [`[default]\n${own}`, 'OWN'],
      ['', 'OWN'],
      [`[default]\n${keyLines('NEW')}`, 'NEW'],
    ]) {
      write('credentials', text);
      expect(await fetcher.fetch()).toMatchObject({ accessKeyId });
    }
  });
});

describe("the machine's role does not replace", () => {
  const expectRefusal = async (env: object, message: string) => {
    await expect(find(env)).rejects.toMatchObject(refusal(message));
    expect(server.asked).toEqual([]);
  };

  test.each([
    [{ AWS_ACCESS_KEY_ID: 'AK' }, 'AWS_SECRET_ACCESS_KEY is missing'],
    [{ AWS_SECRET_ACCESS_KEY: 'SK' }, 'AWS_ACCESS_KEY_ID is missing'],
    [{ ...environmentKeys, AWS_SESSION_TOKEN: 'a\nb' }, 'invalid character'],
    [{ AWS_WEB_IDENTITY_TOKEN_FILE: '/token' }, 'AWS_ROLE_ARN is missing'],
    [{ AWS_CONTAINER_CREDENTIALS_FULL_URI: 'role' }, 'must be a URL'],
    [{ AWS_PROFILE: 'typo' }, 'the profile "typo": it is not in ~/config or ~/credentials'],
    [{ AWS_DEFAULT_PROFILE: 'typo' }, 'correct or unset AWS_DEFAULT_PROFILE'],
    [{ AWS_PROFILE: 'constructor' }, 'the profile "constructor": it is not in'],
  ])('the variables %j', expectRefusal);

  test.each([
    ['aws_access_key_id = AK\naws_secret_key = SK', 'aws_secret_access_key is missing'],
    ['aws_access_key_id = AK\naws_secret_access_key =', 'aws_secret_access_key is missing'],
    ['aws_access_key_id =\naws_secret_access_key =', 'its "aws_access_key_id" is empty'],
    ['credential_process =', 'its "credential_process" is empty'],
    ['role_arn =', 'its "role_arn" is empty'],
    ['output =\n  aws_access_key_id = AK', '"aws_access_key_id" is indented below a setting'],
    ['export AWS_ACCESS_KEY_ID=AK', 'it has "aws_access_key_id"'],
    ['aws_access_key_id AK', '~/config (line 2 is neither'],
    ['access_key = AK\nsecret_key = SK', 'it has "access_key"'],
    ['credentials_process = x', 'it has "credentials_process"'],
    ['source_profile = base', 'it has "source_profile"'],
    ['sso_session = typo', 'sso_session "typo" does not exist'],
    ['role_arn = r', 'no source_profile or credential_source'],
    [`role_arn = r\n${own}`, 'no source_profile or credential_source'],
    ['role_arn = r\nsource_profile = typo', '"default": its source_profile "typo" does not exist'],
    ['role_arn = r\nsource_profile = b\n[profile b]\nregion = x', '"b" has no credentials'],
    [
      'role_arn = r\nsource_profile = b\n[profile b]\nrole_arn = x\nsource_profile = default',
      'loop: default, b, default',
    ],
    [
      'role_arn = r\nsource_profile = b\ncredential_source = Environment',
      'both source_profile and',
    ],
    ['role_arn = r\ncredential_source = Ec2', 'use Environment, EcsContainer or'],
    ['role_arn = r\ncredential_source = Environment', 'AWS_ACCESS_KEY_ID is not set'],
    ['role_arn = r\ncredential_source = EcsContainer', 'RELATIVE_URI is not set'],
    [`role_arn = r\n${own}mfa_serial = x`, 'needs an MFA code'],
  ])('the profile %j', async (text, message) => {
    write('config', `[default]\n${text}`);
    await expectRefusal({}, message);
  });

  test('keys without a profile', async () => {
    write('credentials', own);
    await expectRefusal({}, '~/credentials (line 1 is neither');
  });

  test('a file that cannot be read', async () => {
    write('credentials', Buffer.from(`\ufeff[default]\n${own}`, 'utf16le'));
    await expectRefusal({}, '~/credentials (it is not in UTF-8)');
    mkdirSync(join(home, 'config'));
    await expectRefusal({}, '~/config (EISDIR)');
  });
});

describe('a profile with a role', () => {
  const base = `[profile base]\n${keyLines('BASE')}`;
  const writeRole = (text: string) => write('config', `[default]\nrole_arn = r\n${text}`);
  beforeEach(() => {
    writeRole(`source_profile = base\n${base}`);
    server.answers.set('POST /', stsResponse('AssumeRole', 'ROLE'));
  });
  /** Returns the signing key and the role of each call to STS. */
  const calls = () =>
    server.asked
      .filter(({ method }) => method === 'POST')
      .map(({ headers, body }) => {
        const key = /Credential=(\w+)\/\d+\/eu-west-3\/sts\//.exec(headers.authorization)?.[1];
        return `${key} ${new URLSearchParams(body).get('RoleArn')}`;
      });

  test.each([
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
    ["the instance's role", 'credential_source = Ec2InstanceMetadata', ['MACHINE r']],
  ])('assumes it with %s', async (_, text, expected) => {
    writeRole(text);
    expect(await find()).toMatchObject({ accessKeyId: 'ROLE', sessionToken: 'TO', expiresAtMs });
    expect(calls()).toEqual(expected);
  });

  test('is ignored if the environment has keys, unless it names them as its source', async () => {
    expect(await find(environmentKeys)).toMatchObject({ accessKeyId: 'ENV' });
    writeRole('credential_source = Environment');
    expect(await find(environmentKeys)).toMatchObject({ accessKeyId: 'ROLE' });
    expect(calls()).toEqual(['ENV r']);
  });

  test('passes its options to STS', async () => {
    writeRole(
      `${own}source_profile = default\nexternal_id = a&b\nduration_seconds = 900\nrole_session_name = me`,
    );
    await find();
    expect(Object.fromEntries(new URLSearchParams(server.asked[0].body))).toMatchObject({
      Action: 'AssumeRole',
      ExternalId: 'a&b',
      DurationSeconds: '900',
      RoleSessionName: 'me',
    });
  });

  test('does not contact a disabled metadata service, nor any for the defaults of the SDK', async () => {
    await find({ AWS_DEFAULTS_MODE: 'auto' });
    writeRole('credential_source = Ec2InstanceMetadata');
    await expect(find({ AWS_EC2_METADATA_DISABLED: 'true' })).rejects.toThrow('METADATA_DISABLED');
    expect(server.asked.map(({ path }) => path)).toEqual(['/']);
  });

  const stsError = (status: number, name: string) => ({
    status,
    body: `<ErrorResponse><Error><Code>${name}</Code></Error></ErrorResponse>`,
  });

  test("signs with the time of STS if this machine's clock is wrong", async () => {
    const headers = { date: 'Fri, 01 Jan 2094 00:00:00 GMT' };
    server.faults.set('POST /', [{ ...stsError(403, 'SignatureDoesNotMatch'), headers }]);
    await find();
    expect(server.asked[1].headers['x-amz-date']).toMatch(/^209[34]/);
  });

  test.each([
    [403, 'AccessDenied', refusal('AccessDenied')],
    [400, 'Throttling', outage('Throttling')],
    [500, 'InternalFailure', outage('status 500')],
  ])('fails if STS responds with %i %s', async (status, name, expected) => {
    server.answers.set('POST /', stsError(status, name));
    await expect(find()).rejects.toMatchObject(expected);
  });

  test('fails temporarily if STS is unreachable', async () => {
    const address = await findFreeAddress();
    await expect(find({ AWS_ENDPOINT_URL_STS: `http://${address}` })).rejects.toMatchObject(
      outage(address),
    );
  });
});

describe('the cache of credentials', () => {
  const hourMs = 3_600_000;
  function createCache(lifetimeMs: number) {
    const state = { nowMs: 0, count: 0, isFailing: false };
    const now = vi.spyOn(Date, 'now').mockImplementation(() => state.nowMs);
    onTestFinished(() => now.mockRestore());
    const cache = new CredentialCache(async () => {
      const accessKeyId = `AK${++state.count}`;
      if (state.isFailing) throw new Error('away');
      const rest = { secretAccessKey: 'S', sessionToken: '', source: 'x' };
      return { accessKeyId, expiresAtMs: state.nowMs + lifetimeMs, ...rest };
    });
    /** Also lets a renewal in the background finish. */
    const getAt = async (nowMs: number) => {
      state.nowMs = nowMs;
      const { accessKeyId } = await cache.get();
      await new Promise(setImmediate);
      return accessKeyId;
    };
    return { cache, state, getAt };
  }

  test('fetches once, and once more for all callers whom the store rejects', async () => {
    const { cache, state } = createCache(hourMs);
    const [first] = await Promise.all([cache.get(), cache.get()]);
    const renew = () => cache.renewAfterRejection(first);
    expect([...(await Promise.all([renew(), renew()])), await renew()]).toEqual([true, true, true]);
    expect(state.count).toBe(2);
  });

  test('renews before the expiry, and serves the old credentials until then if that fails', async () => {
    const { state, getAt } = createCache(hourMs);
    const dueMs = hourMs - limits.storeRenewMs;
    await getAt(0);
    await getAt(dueMs - 1);
    state.isFailing = true;
    expect([await getAt(dueMs), await getAt(dueMs + 1), state.count]).toEqual(['AK1', 'AK1', 2]);
    await expect(getAt(hourMs)).rejects.toThrow('away');
    state.isFailing = false;
    expect(await getAt(hourMs)).toBe('AK4');
    expect([await getAt(hourMs + dueMs), await getAt(hourMs + dueMs)]).toEqual(['AK4', 'AK5']);
  });

  test('does not fetch for every request if the credentials seem expired', async () => {
    const { getAt } = createCache(-hourMs);
    expect([await getAt(0), await getAt(1), await getAt(limits.storeRenewRetryMs)]).toEqual([
      'AK1',
      'AK1',
      'AK2',
    ]);
  });
});

describe('the S3 endpoint', () => {
  const url = async (name: string, more = {}) => {
    use({ AWS_ENDPOINT_URL: '', ...more });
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

  const fips = { AWS_USE_FIPS_ENDPOINT: 'true' };
  const dualStack = { AWS_USE_DUALSTACK_ENDPOINT: 'TRUE' };
  const ignoring = 'endpoint_url = http://own\nignore_configured_endpoint_urls = true';

  test.each([
    [{ AWS_REGION: 'eusc-de-east-1' }, '', 'b.s3.eusc-de-east-1.amazonaws.eu'],
    [{ AWS_REGION: 'us-isob-east-1' }, '', 'b.s3.us-isob-east-1.sc2s.sgov.gov'],
    [{ AWS_REGION: 'eu-new-9' }, '', 'b.s3.eu-new-9.amazonaws.com'],
    [fips, 'region = us-gov-west-1', 'b.s3-fips.us-gov-west-1.amazonaws.com'],
    [dualStack, '', 'b.s3.dualstack.us-east-1.amazonaws.com'],
    [dualStack, 'use_fips_endpoint = true', 'b.s3-fips.dualstack.us-east-1.amazonaws.com'],
    [{}, 's3 =\n  use_dualstack_endpoint = true', 'b.s3.dualstack.us-east-1.amazonaws.com'],
    [
      { AWS_USE_FIPS_ENDPOINT: 'false' },
      'use_fips_endpoint = true',
      'b.s3.us-east-1.amazonaws.com',
    ],
    [{ ...fips, ...dualStack }, 'endpoint_url = http://own', 'own'],
    [{}, ignoring, 'b.s3.us-east-1.amazonaws.com'],
    [{ AWS_IGNORE_CONFIGURED_ENDPOINT_URLS: 'false' }, ignoring, 'own'],
    [
      { AWS_DEFAULT_PROFILE: 'a' },
      '[profile a]\nregion: eu-west-1',
      'b.s3.eu-west-1.amazonaws.com',
    ],
  ])('with %j and the profile %j is %s', async (env, profile, host) => {
    write('config', `[default]\n${profile}`);
    expect(new URL(await url('s3://b', env)).host).toBe(host);
  });

  test.each([
    [{ AWS_USE_FIPS_ENDPOINT: '1' }, '"1" of AWS_USE_FIPS_ENDPOINT: use true or false'],
    [{ ...fips, AWS_REGION: 'cn-north-1' }, 'has no FIPS endpoint'],
    [{ AWS_REGION: 'a.test/' }, 'Invalid region'],
  ])('cannot be selected with %j', (env, message) =>
    expect(url('s3://b', env)).rejects.toThrow(message),
  );

  test('can be set in a profile', async () => {
    write(
      'config',
      '[default]\nendpoint_url = http://all\nservices = mine\ns3 =\n  max_queue_size = 1\n[services mine]\ns3 =\n  endpoint_url = http://s3\n',
    );
    expect(await url('s3://b')).toBe('http://s3/b/a%3Db');
  });
});
