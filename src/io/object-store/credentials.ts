// Finds credentials in the same order as AWS's tools: environment, web identity, shared files,
// container, instance.
import { exec } from 'node:child_process';
import { readFile } from 'node:fs/promises';
import { promisify } from 'node:util';
import { ClusterError, limits, trimBlanks } from '../../base/index.ts';
import { awsHost } from './bucket.ts';
import {
  type Credentials,
  createCredentials,
  fetchFromProvider,
  parseCredentialsJson,
} from './credential-values.ts';
import type { Env } from './env.ts';
import { type AwsProfile, getEndpoint, readProfile } from './shared-files.ts';
import { storeRefusedError } from './store-errors.ts';
import { assumeRole, assumeRoleWithWebIdentity, type StsConfig } from './sts.ts';
import type { Fetch } from './web.ts';

/** The default endpoints of AWS's credential providers. */
const defaultEndpoints = {
  container: 'http://169.254.170.2',
  instance: 'http://169.254.169.254',
  instance6: 'http://[fd00:ec2::254]',
} as const;

/** Caches credentials and renews them before they expire. */
export class CredentialSource {
  readonly #findCredentials: () => Promise<Credentials>;
  #cached: Credentials | null = null;
  #pendingRefresh: Promise<Credentials> | null = null;
  #nextRefreshAllowedAtMs = 0;

  constructor(find: () => Promise<Credentials>) {
    this.#findCredentials = find;
  }

  async get(): Promise<Credentials> {
    const cached = this.#cached;
    if (cached === null) return this.#refresh();
    const now = Date.now();
    if (
      cached.expiresAtMs === null ||
      now < cached.expiresAtMs - limits.storeRenewMs ||
      now < this.#nextRefreshAllowedAtMs
    )
      return cached;
    try {
      return await this.#refresh();
    } catch (error) {
      // If renewal fails, keep using the cached credentials until they expire.
      if (now < cached.expiresAtMs) return cached;
      throw error;
    }
  }

  /** Renews the credentials after the store rejected `old`. Returns true if they changed. */
  async renewAfterRejection(old: Credentials): Promise<boolean> {
    const cached = this.#cached === old ? await this.#refresh() : await this.get();
    return (
      cached.secretAccessKey !== old.secretAccessKey || cached.sessionToken !== old.sessionToken
    );
  }

  #refresh(): Promise<Credentials> {
    this.#nextRefreshAllowedAtMs = Date.now() + limits.storeRenewRetryMs;
    this.#pendingRefresh ??= this.#findCredentials()
      .then((found) => {
        this.#cached = found;
        return found;
      })
      .finally(() => {
        this.#pendingRefresh = null;
      });
    return this.#pendingRefresh;
  }
}

/** `send` makes the requests to STS. @throws ERR_STORE_REFUSED, ERR_STORE_UNREACHABLE */
export async function findCredentials(
  env: Env,
  region: string,
  send: Fetch = fetch,
): Promise<Credentials> {
  const profile = await readProfile(env);
  const sts: StsConfig = {
    endpoint: getEndpoint(env, profile, 'sts') ?? `https://${awsHost('sts', region)}`,
    region,
    sessionName: env['AWS_ROLE_SESSION_NAME'] || `doozer-${process.pid}`,
    send,
  };
  const given = fromEnvironment(env);
  const [tokenFile, role] = [env['AWS_WEB_IDENTITY_TOKEN_FILE'], env['AWS_ROLE_ARN']];
  // Keys in the environment take precedence, unless the profile uses them as the source credentials
  // for assuming its role.
  const isSource =
    profile.settings?.has('role_arn') &&
    profile.settings.get('credential_source') === 'Environment';
  if (given !== null && !isSource) return given;
  if (given === null && tokenFile && role) return assumeRoleWithWebIdentity(sts, role, tokenFile);
  if (profile.settings === null && env['AWS_PROFILE'])
    throw storeRefusedError(
      `the profile "${profile.name}" in AWS_PROFILE does not exist in ~/.aws/config`,
    );
  const found =
    (await fromProfile(env, sts, profile, [])) ??
    (await fromContainer(env)) ??
    (await fromInstance(env));
  if (found !== null) return found;
  const unread = profile.unreadableFiles.map((what) => `; cannot read ${what}`).join('');
  throw storeRefusedError(
    `no S3 credentials found: set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, create ~/.aws/credentials for this user, or assign a role to this machine${unread}`,
  );
}

const fromEnvironment = (env: Env): Credentials | null =>
  createCredentials(
    'AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY',
    env['AWS_ACCESS_KEY_ID'],
    env['AWS_SECRET_ACCESS_KEY'],
    env['AWS_SESSION_TOKEN'],
  );

/** `chain` lists the profiles whose `source_profile` led to this one. */
async function fromProfile(
  env: Env,
  sts: StsConfig,
  profile: AwsProfile,
  chain: readonly string[],
): Promise<Credentials | null> {
  const { name, settings } = profile;
  if (settings === null) return null;
  const role = settings.get('role_arn');
  // As in AWS's tools, a source profile with keys ends the chain even if it has a role.
  if (role === undefined || (chain.length > 0 && settings.has('aws_access_key_id')))
    return ownCredentials(env, profile);
  const session = { ...sts, sessionName: settings.get('role_session_name') ?? sts.sessionName };
  const tokenFile = settings.get('web_identity_token_file');
  if (tokenFile !== undefined) return assumeRoleWithWebIdentity(session, role, tokenFile);
  if (settings.has('mfa_serial')) throw needsLogin(name, 'needs an MFA code');
  const base = await roleSource(env, sts, profile, [...chain, name]);
  if (base === null)
    throw storeRefusedError(
      `the profile "${name}" has no credentials with which to assume ${role}: check its source_profile or credential_source`,
    );
  return assumeRole(session, role, base, settings);
}

/** Returns the credentials with which a profile assumes its role. */
async function roleSource(
  env: Env,
  sts: StsConfig,
  profile: AwsProfile,
  chain: readonly string[],
): Promise<Credentials | null> {
  const { name, settings } = profile;
  const [from, provider] = [settings?.get('source_profile'), settings?.get('credential_source')];
  if (from !== undefined && provider !== undefined)
    throw storeRefusedError(
      `the profile "${name}" has both source_profile and credential_source: remove one`,
    );
  if (provider === 'Environment') return fromEnvironment(env);
  if (provider === 'EcsContainer') return fromContainer(env);
  if (provider === 'Ec2InstanceMetadata') return fromInstance(env);
  if (provider !== undefined)
    throw storeRefusedError(
      `the profile "${name}" has credential_source ${JSON.stringify(provider)}: use Environment, EcsContainer or Ec2InstanceMetadata`,
    );
  if (from === undefined || from === name) return ownCredentials(env, profile);
  const source = await readProfile(env, from);
  if (source.settings === null)
    throw storeRefusedError(`the source_profile "${from}" of the profile "${name}" does not exist`);
  if (chain.includes(from) && !source.settings.has('aws_access_key_id'))
    throw storeRefusedError(`source_profile forms a loop: ${[...chain, from].join(', ')}`);
  return fromProfile(env, sts, source, chain);
}

/** Returns the credentials of a profile without regard to its role. */
async function ownCredentials(
  env: Env,
  { name, settings }: AwsProfile,
): Promise<Credentials | null> {
  const source = `the profile "${name}"`;
  const given = createCredentials(
    `aws_access_key_id and aws_secret_access_key in ${source}`,
    settings?.get('aws_access_key_id'),
    settings?.get('aws_secret_access_key'),
    settings?.get('aws_session_token'),
  );
  if (given !== null) return given;
  const command = settings?.get('credential_process');
  if (command !== undefined) return fromCommand(env, command, source);
  if (settings?.has('sso_session') || settings?.has('sso_start_url'))
    throw needsLogin(name, 'uses SSO login');
  return null;
}

const needsLogin = (name: string, reason: string): ClusterError =>
  storeRefusedError(
    `the profile "${name}" ${reason}; set AWS_PROFILE to a profile with: credential_process = aws configure export-credentials --profile ${name} --format process`,
  );

async function fromCommand(env: Env, command: string, source: string): Promise<Credentials> {
  const what = `credential_process of ${source}`;
  try {
    const { stdout } = await promisify(exec)(command, {
      env: { ...env },
      timeout: limits.storeCredentialsMs,
      maxBuffer: limits.storeResponseBytesMax,
    });
    return parseCredentialsJson(what, stdout);
  } catch (error) {
    if (error instanceof ClusterError) throw error;
    // The command's stdout may contain the secret, so only stderr is quoted.
    const stderr = error instanceof Error && 'stderr' in error ? String(error.stderr) : '';
    const reason =
      trimBlanks(stderr).split('\n').at(-1)?.slice(0, 200) || 'the command failed or timed out';
    throw storeRefusedError(`${what} returned no credentials: ${reason}`);
  }
}

async function fromContainer(env: Env): Promise<Credentials | null> {
  const relative = env['AWS_CONTAINER_CREDENTIALS_RELATIVE_URI'];
  const url =
    env['AWS_CONTAINER_CREDENTIALS_FULL_URI'] ||
    (relative ? defaultEndpoints.container + relative : '');
  if (url === '') return null;
  const source = "the container's role";
  if (!isSafeForToken(url))
    throw storeRefusedError('AWS_CONTAINER_CREDENTIALS_FULL_URI must use HTTPS or a local address');
  const file = env['AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE'];
  // The token is rotated while the process runs, so read it on every request.
  const token = file
    ? trimBlanks(await readFile(file, 'utf8').catch(() => ''))
    : env['AWS_CONTAINER_AUTHORIZATION_TOKEN'];
  const headers: Record<string, string> = token ? { authorization: token } : {};
  return parseCredentialsJson(
    source,
    await fetchFromProvider(source, url, limits.storeCredentialsMs, { headers }),
  );
}

/**
 * As in AWS's clients, the token is sent unencrypted only to loopback and the known container
 * endpoints.
 */
function isSafeForToken(url: string): boolean {
  if (!URL.canParse(url)) return false;
  const { protocol, hostname } = new URL(url);
  return (
    protocol === 'https:' ||
    /^(?:localhost|127\.\d+\.\d+\.\d+|\[::1\]|169\.254\.170\.(?:2|23)|\[fd00:ec2::23\])$/.test(
      hostname,
    )
  );
}

async function fromInstance(env: Env): Promise<Credentials | null> {
  if (env['AWS_EC2_METADATA_DISABLED']?.toLowerCase() === 'true') return null;
  const is6 = env['AWS_EC2_METADATA_SERVICE_ENDPOINT_MODE']?.toLowerCase() === 'ipv6';
  const endpoint =
    env['AWS_EC2_METADATA_SERVICE_ENDPOINT'] ||
    (is6 ? defaultEndpoints.instance6 : defaultEndpoints.instance);
  const at = `${endpoint.replace(/\/+$/, '')}/latest`;
  const source = "the instance's role";
  const wait = limits.storeMetadataMs;
  let token: string;
  try {
    token = await fetchFromProvider(source, `${at}/api/token`, wait, {
      method: 'PUT',
      headers: { 'x-aws-ec2-metadata-token-ttl-seconds': '21600' },
    });
  } catch {
    // Most machines have no metadata service.
    return null;
  }
  const headers = { 'x-aws-ec2-metadata-token': trimBlanks(token) };
  const roles = `${at}/meta-data/iam/security-credentials/`;
  const [role = ''] = trimBlanks(await fetchFromProvider(source, roles, wait, { headers })).split(
    '\n',
  );
  return parseCredentialsJson(
    source,
    await fetchFromProvider(source, roles + trimBlanks(role), wait, { headers }),
  );
}
