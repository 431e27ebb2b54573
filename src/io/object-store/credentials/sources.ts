// Chooses the source of the credentials from the settings alone, in the order of AWS's tools.
// Incomplete settings are an error, because the next source would be another identity.
import { showFileName, trimBlanks } from '../../../base/index.ts';
import type { Env } from '../env.ts';
import {
  type AwsProfile,
  type AwsSections,
  findProfileVariable,
  getProfileName,
} from '../profile.ts';
import { type Identity, refusal } from './values.ts';

type Role = { readonly roleArn: string; readonly sessionName: string | undefined };

/** `name` describes the source in messages. */
export type Source = { readonly name: string } & (
  | { readonly kind: 'keys'; readonly identity: Identity }
  | { readonly kind: 'process'; readonly command: string }
  | { readonly kind: 'sso' | 'login'; readonly profile: string }
  | (Role & { readonly kind: 'webIdentity'; readonly tokenFile: string })
  | (Role & { readonly kind: 'role'; readonly base: Source; readonly settings: AwsProfile })
  | { readonly kind: 'container' | 'instance' }
);

const container: Source = { kind: 'container', name: "the container's role" };
export const instance: Source = { kind: 'instance', name: "the instance's role" };

/** Returns the source that the keys in the environment or the profile name, or `null`. @throws ERR_STORE_REFUSED */
export function chooseUserSource(env: Env, sections: AwsSections): Source | null {
  const name = getProfileName(env);
  const profile = sections[name];
  const keys = chooseEnvironment(env);
  const usesKeysForRole = profile?.['role_arn'] && profile['credential_source'] === 'Environment';
  if (keys !== null && !usesKeysForRole) return keys;
  const variable = findProfileVariable(env);
  if (variable !== undefined && profile === undefined)
    throw refusal(
      `the profile "${name}"`,
      `it is not in ${showFileName(env['AWS_CONFIG_FILE'] || '~/.aws/config')} or ${showFileName(env['AWS_SHARED_CREDENTIALS_FILE'] || '~/.aws/credentials')}; correct or unset ${variable}`,
    );
  return chooseFromProfile(env, sections, name, []);
}

/** Returns the role that the platform has given to this container, or `null`. @throws ERR_STORE_REFUSED */
export const choosePlatformSource = (env: Env): Source | null =>
  chooseWebIdentity(env) ?? (hasContainerEndpoint(env) ? container : null);

const hasContainerEndpoint = (env: Env): boolean =>
  Boolean(
    env['AWS_CONTAINER_CREDENTIALS_RELATIVE_URI'] || env['AWS_CONTAINER_CREDENTIALS_FULL_URI'],
  );

const environmentKeys = ['AWS_ACCESS_KEY_ID', 'AWS_SECRET_ACCESS_KEY', 'AWS_SESSION_TOKEN'];
const profileKeys = environmentKeys.map((key) => key.toLowerCase());

const chooseEnvironment = (env: Env): Source | null =>
  chooseKeys('the environment', env, environmentKeys);

function chooseKeys(name: string, settings: Env, keys: readonly string[]): Source | null {
  const [accessKeyId, secretAccessKey, sessionToken] = keys.map((key) =>
    trimBlanks(settings[key] ?? ''),
  );
  if (accessKeyId && secretAccessKey)
    return { kind: 'keys', name, identity: { accessKeyId, secretAccessKey, sessionToken } };
  if (!accessKeyId && !secretAccessKey) return null;
  const [given, missing] = accessKeyId ? [keys[0], keys[1]] : [keys[1], keys[0]];
  throw refusal(name, `${given} is set, but ${missing} is missing; set both or neither`);
}

function chooseWebIdentity(env: Env): Source | null {
  const name = 'AWS_WEB_IDENTITY_TOKEN_FILE';
  const tokenFile = env[name];
  if (!tokenFile) return null;
  const roleArn = env['AWS_ROLE_ARN'];
  if (!roleArn) throw refusal(name, 'AWS_ROLE_ARN is missing; set both or neither');
  return {
    kind: 'webIdentity',
    name,
    tokenFile,
    roleArn,
    sessionName: env['AWS_ROLE_SESSION_NAME'],
  };
}

/** `chain` lists the profiles whose `source_profile` led to this one. */
function chooseFromProfile(
  env: Env,
  sections: AwsSections,
  profile: string,
  chain: readonly string[],
): Source | null {
  const settings = sections[profile] ?? {};
  const name = `the profile "${profile}"`;
  const roleArn = settings['role_arn'];
  // As in AWS's tools, a source profile with keys ends the chain even if it has a role.
  if (chain.length > 0 && settings['aws_access_key_id'])
    return chooseKeys(name, settings, profileKeys);
  if (!roleArn) return chooseWithoutRole(env, sections, profile);
  if (chain.includes(profile))
    throw refusal(name, `source_profile forms a loop: ${[...chain, profile].join(', ')}`);
  const role = { name, roleArn, sessionName: settings['role_session_name'] };
  const tokenFile = settings['web_identity_token_file'];
  const from = settings['source_profile'];
  const provider = settings['credential_source'];
  if (from && provider)
    throw refusal(name, 'it has both source_profile and credential_source; remove one');
  if (!from && !provider && tokenFile) return { ...role, kind: 'webIdentity', tokenFile };
  if (settings['mfa_serial'])
    throw refusal(
      name,
      `it needs an MFA code; set AWS_PROFILE to a profile with: credential_process = aws configure export-credentials --profile ${profile} --format process`,
    );
  if (provider) return { ...role, kind: 'role', settings, base: chooseNamed(env, name, provider) };
  if (!from)
    throw refusal(name, 'it has a role_arn, but no source_profile or credential_source; add one');
  const base = chooseFromProfile(env, sections, from, [...chain, profile]);
  if (base !== null) return { ...role, kind: 'role', settings, base };
  const problem = sections[from] === undefined ? 'does not exist' : 'has no credentials';
  throw refusal(name, `its source_profile "${from}" ${problem}; correct it`);
}

/** Matches the settings of a source, also in most misspellings, and after another word or a parent. */
const credentialSetting =
  /\b(?:(?:aws_)?(?:access_?key|secret)|credentials?_(?:pro|sou)|role_?arn|source_profile|web_identity|login_session)\w*/;

function chooseWithoutRole(env: Env, sections: AwsSections, profile: string): Source | null {
  const settings = sections[profile] ?? {};
  const name = `the profile "${profile}"`;
  const keys = chooseKeys(name, settings, profileKeys);
  if (keys !== null) return keys;
  const command = settings['credential_process'];
  if (command) return { kind: 'process', name: `the credential_process of ${name}`, command };
  const session = settings['sso_session'];
  if (session && sections[`sso-session.${session}`] === undefined)
    throw refusal(name, `its sso_session "${session}" does not exist; correct it`);
  if (Object.keys(settings).some((key) => key.startsWith('sso_')))
    return { kind: 'sso', name, profile };
  if (settings['login_session']) return { kind: 'login', name, profile };
  const provider = settings['credential_source'];
  if (provider) return chooseNamed(env, name, provider);
  const stray = Object.keys(settings).find((key) => credentialSetting.test(key));
  if (stray === undefined) return null;
  throw refusal(name, describeStraySetting(stray, settings[stray]));
}

function describeStraySetting(key: string, value: string | undefined): string {
  // A line that lacks its equals sign may have a secret in its key, so only one word is quoted.
  const word = credentialSetting.exec(key)?.[0];
  if (key.endsWith(`.${word}`))
    return `its "${word}" is indented below a setting without a value; remove the indentation`;
  if (key === word && value === '') return `its "${word}" is empty; give it a value, or remove it`;
  return `it has "${word}", but no aws_access_key_id, credential_process or role_arn; correct or remove the setting`;
}

/** Resolves the `credential_source` of the profile that `name` describes. */
function chooseNamed(env: Env, name: string, provider: string): Source {
  const fail = (reason: string) => refusal(name, `its credential_source is "${provider}"${reason}`);
  if (provider === 'Ec2InstanceMetadata') return instance;
  if (provider === 'EcsContainer') {
    if (hasContainerEndpoint(env)) return container;
    throw fail(', but AWS_CONTAINER_CREDENTIALS_RELATIVE_URI is not set');
  }
  if (provider !== 'Environment')
    throw fail('; use Environment, EcsContainer or Ec2InstanceMetadata');
  const keys = chooseEnvironment(env);
  if (keys === null) throw fail(', but AWS_ACCESS_KEY_ID is not set');
  return keys;
}
