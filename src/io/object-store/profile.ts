// The settings of the profiles in ~/.aws/config and ~/.aws/credentials.
import { readFile } from 'node:fs/promises';
import { getHomeDir } from '@smithy/core/config';
import { getErrorCode, showFileName } from '../../base/index.ts';
import type { Env } from './env.ts';
import { type IniFile, parseIni } from './ini.ts';

/** A setting that is indented below `s3 =` is named `s3.NAME`. A value may be empty. */
export type AwsProfile = Readonly<Record<string, string | undefined>>;

/** The profiles by name. Other sections are named `TYPE.NAME`. */
export type AwsSections = Readonly<Record<string, AwsProfile | undefined>>;

type FileProblem = {
  readonly path: string;
  readonly reason: string;
  /** True for a default path without access. A service often cannot read its home directory. */
  readonly isOptional: boolean;
};

type AwsFiles = {
  readonly sections: AwsSections;
  /** The files that exist, but whose settings may be missing from `sections`. */
  readonly problems: readonly FileProblem[];
};

/** Returns the variable that selects the profile, in the order of version 2 of the AWS CLI. */
export const findProfileVariable = (env: Env): string | undefined =>
  ['AWS_PROFILE', 'AWS_DEFAULT_PROFILE'].find((variable) => env[variable]);

export const getProfileName = (env: Env): string =>
  env[findProfileVariable(env) ?? 'AWS_PROFILE'] || 'default';

export async function readAwsFiles(): Promise<AwsFiles> {
  const [config, credentials] = await Promise.all([
    readAwsFile('AWS_CONFIG_FILE', '~/.aws/config'),
    readAwsFile('AWS_SHARED_CREDENTIALS_FILE', '~/.aws/credentials'),
  ]);
  const sections: Record<string, AwsProfile> = Object.create(null);
  const add = (name: string | null, settings: ReadonlyMap<string, string>): void => {
    if (name !== null) sections[name] = { ...sections[name], ...Object.fromEntries(settings) };
  };
  for (const [header, settings] of config.sections) add(toSectionName(header), settings);
  for (const [header, settings] of credentials.sections) add(header, settings);
  return { sections, problems: [config, credentials].flatMap(({ problem }) => problem ?? []) };
}

/** Converts a header of the file `config`. Returns `null` for one that AWS's tools ignore. */
function toSectionName(header: string): string | null {
  if (header === 'default') return header;
  const [, type, , name] = /^(profile|services|sso-session)\s+(["']?)(\S.*)\2$/.exec(header) ?? [];
  if (name === undefined) return null;
  return type === 'profile' ? name : `${type}.${name}`;
}

/** Returns the selected profile, with the `services` section that it refers to. */
export async function readProfile(): Promise<AwsProfile> {
  const { sections } = await readAwsFiles();
  const profile = sections[getProfileName(process.env)];
  return { ...profile, ...sections[`services.${profile?.['services']}`] };
}

export const expandHome = (path: string): string => path.replace(/^~(?=\/)/, getHomeDir);

type AwsFile = Pick<IniFile, 'sections'> & { readonly problem?: FileProblem };

async function readAwsFile(variable: string, defaultPath: string): Promise<AwsFile> {
  const given = process.env[variable];
  const path = given ? showFileName(given) : defaultPath;
  const none: AwsFile = { sections: new Map() };
  let text: string;
  try {
    text = await readFile(expandHome(given || defaultPath), 'utf8');
  } catch (error) {
    const reason = getErrorCode(error);
    // ERR_SYSTEM_ERROR means that the user has no home directory.
    if (['ENOENT', 'ENOTDIR', 'ERR_SYSTEM_ERROR'].includes(reason)) return none;
    const isOptional = !given && ['EACCES', 'EPERM'].includes(reason);
    return { ...none, problem: { path, reason, isOptional } };
  }
  if (text.includes('\0'))
    return { ...none, problem: { path, reason: 'it is not in UTF-8', isOptional: false } };
  const { invalidLineNumber, sections } = parseIni(text);
  if (invalidLineNumber === null) return { sections };
  // The line may contain a secret.
  const reason = `line ${invalidLineNumber} is neither [PROFILE] nor NAME = VALUE below one`;
  return { sections, problem: { path, reason, isOptional: false } };
}
