// Sets up each source of credentials in a temporary home directory, against a loopback mock.
import { createHash, generateKeyPairSync } from 'node:crypto';
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { onTestFinished } from 'vitest';
import { credentialsJson, credentialsServer, stsResponse } from './credentials-server.ts';
import { useS3Env } from './env.ts';

export const roles = '/latest/meta-data/iam/security-credentials/';
export const ssoPath = '/federation/credentials?account_id=1&role_name=r';
export const keyLines = (id: string) => `aws_access_key_id = ${id}\naws_secret_access_key = S\n`;

/** The machine has a role with the key `MACHINE`, which no other source may fall back to. */
export async function createHome(storeEndpoint = '') {
  const home = mkdtempSync(join(tmpdir(), 'doozer-aws-'));
  const server = await credentialsServer();
  onTestFinished(async () => {
    await server.close();
    rmSync(home, { recursive: true, force: true });
  });
  server.answers.set('PUT /latest/api/token', { body: 'a token' });
  server.answers.set(`GET ${roles}`, { body: 'backup\n' });
  server.answers.set(`GET ${roles}backup`, { body: credentialsJson({ AccessKeyId: 'MACHINE' }) });
  const write = (file: string, text: string | Buffer): string => {
    mkdirSync(dirname(join(home, file)), { recursive: true });
    writeFileSync(join(home, file), text);
    return join(home, file);
  };
  const use = (more = {}) =>
    useS3Env(server.endpoint, {
      HOME: home,
      AWS_ACCESS_KEY_ID: '',
      AWS_SECRET_ACCESS_KEY: '',
      AWS_CONFIG_FILE: '~/config',
      AWS_SHARED_CREDENTIALS_FILE: '~/credentials',
      AWS_EC2_METADATA_DISABLED: 'false',
      AWS_EC2_METADATA_SERVICE_ENDPOINT: server.endpoint,
      AWS_ENDPOINT_URL_S3: storeEndpoint,
      ...more,
    });
  return { home, server, write, use };
}

type Home = Awaited<ReturnType<typeof createHome>>;

const hash = (algorithm: string, text: string) => createHash(algorithm).update(text).digest('hex');
const ssoAccount = 'sso_account_id = 1\nsso_role_name = r\n';
const ssoStart = 'sso_start_url = https://sso.test/start\nsso_region = eu-west-1\n';
const past = '2001-01-01T00:00:00Z';

function answerSso({ server }: Home) {
  const roleCredentials = {
    accessKeyId: 'OWN',
    secretAccessKey: 'S',
    sessionToken: 'T',
    expiration: 4e12,
  };
  server.answers.set(`GET ${ssoPath}`, { body: JSON.stringify({ roleCredentials }) });
}

/** The command passes on the mock's response, so that faults reach it as they reach a service. */
function commandLine({ server, write }: Home): string {
  server.answers.set('GET /process', {
    body: credentialsJson({ Version: 1, AccessKeyId: 'OWN', SessionToken: 'TO' }),
  });
  const script = `const response = await fetch('${server.endpoint}/process');
    if (response.ok) console.log(await response.text());
    else process.exitCode = 1;`;
  return `credential_process = "${process.execPath}" "${write('command.mjs', script)}"\n`;
}

/** Each sets up a source, and returns its variables and the request that yields the key `OWN`. */
export const sources: Record<
  string,
  (home: Home) => { env?: object; request: string; key?: string }
> = {
  credential_process(home) {
    home.write('config', `[default]\n${commandLine(home)}`);
    return { request: 'GET /process' };
  },
  'a role'({ server, write }) {
    write(
      'config',
      `[default]\nrole_arn = r\nsource_profile = base\n[profile base]\n${keyLines('BASE')}`,
    );
    server.answers.set('POST /', stsResponse('AssumeRole', 'OWN'));
    return { request: 'POST /' };
  },
  'the credential_process behind a role'(home) {
    home.write(
      'config',
      `[default]\nrole_arn = r\nsource_profile = base\n[profile base]\n${commandLine(home)}`,
    );
    home.server.answers.set('POST /', stsResponse('AssumeRole', 'ROLE'));
    return { request: 'GET /process', key: 'ROLE' };
  },
  'a web identity'({ server, write }) {
    server.answers.set('POST /', stsResponse('AssumeRoleWithWebIdentity', 'OWN'));
    const env = {
      AWS_WEB_IDENTITY_TOKEN_FILE: write('token', 'a.web.token\n'),
      AWS_ROLE_ARN: 'arn:r',
    };
    return { env, request: 'POST /' };
  },
  SSO(home) {
    home.write('config', `[default]\n${ssoStart}${ssoAccount}`);
    const token = { accessToken: 't', expiresAt: '2099-01-01T00:00:00Z' };
    home.write(
      `.aws/sso/cache/${hash('sha1', 'https://sso.test/start')}.json`,
      JSON.stringify(token),
    );
    answerSso(home);
    return { request: `GET ${ssoPath}` };
  },
  'an SSO session'(home) {
    // The SDK limits refreshes by the name of the session, for the whole process.
    const session = `s${hash('sha1', home.home)}`;
    home.write(
      'config',
      `[default]\nsso_session = ${session}\n${ssoAccount}[sso-session ${session}]\n${ssoStart}`,
    );
    const token = {
      accessToken: 't',
      expiresAt: past,
      clientId: 'c',
      clientSecret: 's',
      refreshToken: 'r',
    };
    home.write(`.aws/sso/cache/${hash('sha1', session)}.json`, JSON.stringify(token));
    home.server.answers.set('POST /token', { body: '{"accessToken":"new","expiresIn":3600}' });
    answerSso(home);
    return { request: `GET ${ssoPath}` };
  },
  'aws login'({ server, write }) {
    write('config', '[default]\nlogin_session = arn:me\nregion = us-east-1\n');
    const keys = { accessKeyId: 'OLD', secretAccessKey: 'S', sessionToken: 'T' };
    const { privateKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' });
    const token = {
      accessToken: { ...keys, accountId: '1', expiresAt: past },
      clientId: 'c',
      refreshToken: 'r',
      dpopKey: privateKey.export({ type: 'sec1', format: 'pem' }),
    };
    write(`.aws/login/cache/${hash('sha256', 'arn:me')}.json`, JSON.stringify(token));
    const accessToken = { ...keys, accessKeyId: 'OWN' };
    server.answers.set('POST /v1/token', {
      body: JSON.stringify({ accessToken, refreshToken: 'r', expiresIn: 900 }),
    });
    return { request: 'POST /v1/token' };
  },
  "the container's endpoint"({ server }) {
    server.answers.set('GET /role', { body: credentialsJson({ AccessKeyId: 'OWN' }) });
    return {
      env: { AWS_CONTAINER_CREDENTIALS_FULL_URI: `${server.endpoint}/role` },
      request: 'GET /role',
    };
  },
  'the metadata service': () => ({ request: `GET ${roles}backup`, key: 'MACHINE' }),
};
