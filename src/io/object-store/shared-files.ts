// The files that AWS's tools share: ~/.aws/config and ~/.aws/credentials.
import { readFile } from 'node:fs/promises';
import { homedir } from 'node:os';
import { decodeText, getErrorCode, trimBlanks } from '../../base/index.ts';
import type { Env } from './env.ts';

type Settings = ReadonlyMap<string, string>;

export type AwsProfile = {
  readonly name: string;
  /** `null` if neither file defines the profile. */
  readonly settings: Settings | null;
  /** The `services` section that the profile refers to. */
  readonly servicesSection: Settings | undefined;
  /** Files that exist but cannot be read, for error messages. */
  readonly unreadableFiles: readonly string[];
};

/**
 * Reads a profile, by default the one named in the environment. An unreadable file is not an error,
 * because a service often cannot read its home directory and does not need to.
 */
export async function readProfile(
  env: Env,
  name: string = env['AWS_PROFILE'] || env['AWS_DEFAULT_PROFILE'] || 'default',
): Promise<AwsProfile> {
  const unreadableFiles: string[] = [];
  const read = async (
    variable: string,
    defaultName: string,
  ): Promise<ReadonlyMap<string, Settings>> => {
    const path = expandHome(env, env[variable] || `~/.aws/${defaultName}`);
    try {
      const text = decodeText(await readFile(path));
      if (text !== null) return parseIni(text);
      unreadableFiles.push(`${path} is not in UTF-8`);
    } catch (error) {
      const code = getErrorCode(error) || 'unknown';
      if (code !== 'ENOENT' && code !== 'ENOTDIR') unreadableFiles.push(`${path}: ${code}`);
    }
    return new Map();
  };
  const config = await read('AWS_CONFIG_FILE', 'config');
  const secrets = await read('AWS_SHARED_CREDENTIALS_FILE', 'credentials');
  const found = [
    name === 'default' ? config.get(name) : undefined,
    config.get(`profile ${name}`),
    secrets.get(name),
  ].filter((settings) => settings !== undefined);
  const settings = new Map(found.flatMap((part) => [...part]));
  const servicesSection = config.get(`services ${settings.get('services') ?? ''}`);
  return {
    name,
    settings: found.length === 0 ? null : settings,
    servicesSection,
    unreadableFiles,
  };
}

export const expandHome = (env: Env, path: string): string =>
  path.replace(/^~(?=\/|$)/, () => env['HOME'] || findHome());

/** A container may run as a user that has no entry in /etc/passwd, and therefore no home. */
function findHome(): string {
  try {
    return homedir();
  } catch {
    return '/nonexistent';
  }
}

/** Returns the configured endpoint of a service, or `null` for AWS's own. */
export function getEndpoint(env: Env, profile: AwsProfile, service: 's3' | 'sts'): string | null {
  if (env['AWS_IGNORE_CONFIGURED_ENDPOINT_URLS']?.toLowerCase() === 'true') return null;
  return (
    env[`AWS_ENDPOINT_URL_${service.toUpperCase()}`] ||
    env['AWS_ENDPOINT_URL'] ||
    profile.servicesSection?.get(`${service}.endpoint_url`) ||
    profile.settings?.get('endpoint_url') ||
    null
  );
}

/**
 * Returns the settings of each section, with quotes removed from section names. Indented lines
 * below `s3 =` become `s3.name`.
 */
export function parseIni(text: string): ReadonlyMap<string, Settings> {
  const sections = new Map<string, Map<string, string>>();
  let section: Map<string, string> | null = null;
  let group = '';
  for (const line of text.split(/\r\n|\r|\n/)) {
    const content = trimBlanks(line.replace(/(?:^|\s)[#;].*/, ''));
    const [, header] = /^\[(.*)\]$/.exec(content) ?? [];
    if (header !== undefined) {
      const name = trimBlanks(header).replace(/["']/g, '').replace(/\s+/g, ' ');
      section = sections.get(name) ?? new Map();
      sections.set(name, section);
      group = '';
      continue;
    }
    const equals = content.indexOf('=');
    if (section === null || equals < 1) continue;
    const [key, value] = [
      content.slice(0, equals).trimEnd(),
      content.slice(equals + 1).trimStart(),
    ];
    if (!/^\s/.test(line)) group = '';
    if (value === '') group = `${key}.`;
    // Quotes in a command are left for the shell.
    else section.set(group + key, key === 'credential_process' ? value : unquoted(value));
  }
  return sections;
}

const unquoted = (value: string): string => value.replace(/^(["'])(.*)\1$/, '$2');
