// The settings of the profiles in ~/.aws/config and ~/.aws/credentials.
import { readFile } from 'node:fs/promises';
import { getHomeDir, getProfileName, parseKnownFiles } from '@smithy/core/config';
import { getErrorCode, showFileName } from '../../base/index.ts';

/** A setting that is indented below `s3 =` is named `s3.NAME`. */
export type AwsProfile = Readonly<Record<string, string | undefined>>;

/** The profiles by name. Other sections are named `TYPE.NAME`. */
export type AwsSections = Readonly<Record<string, AwsProfile | undefined>>;

export async function readSections(): Promise<AwsSections> {
  // The library throws for a user without a home directory, as in some containers.
  const parsed = await parseKnownFiles({ ignoreCache: true }).catch(() => ({}));
  const sections: Record<string, AwsProfile> = Object.create(null);
  // The library retains the spaces of `[ default ]`.
  for (const [name, settings] of Object.entries(parsed))
    sections[name.trim()] = { ...sections[name.trim()], ...settings };
  return sections;
}

/** Returns the selected profile, with the `services` section that it refers to. */
export async function readProfile(): Promise<AwsProfile> {
  const sections = await readSections();
  const profile = sections[getProfileName({})];
  return { ...profile, ...sections[`services.${profile?.['services']}`] };
}

export const expandHome = (path: string): string => path.replace(/^~(?=\/)/, getHomeDir);

type UnreadableFile = {
  readonly path: string;
  readonly reason: string;
  /** True for a default path without access. A service often cannot read its home directory. */
  readonly isOptional: boolean;
};

/** Lists the files that exist, but that the library treats as empty. */
export async function findUnreadableFiles(): Promise<UnreadableFile[]> {
  const found = await Promise.all([
    checkFile('AWS_CONFIG_FILE', '~/.aws/config'),
    checkFile('AWS_SHARED_CREDENTIALS_FILE', '~/.aws/credentials'),
  ]);
  return found.filter((file) => file !== null);
}

async function checkFile(variable: string, defaultPath: string): Promise<UnreadableFile | null> {
  const given = process.env[variable];
  const path = given ? showFileName(given) : defaultPath;
  try {
    const bytes = await readFile(expandHome(given || defaultPath));
    return bytes.includes(0) ? { path, reason: 'it is not in UTF-8', isOptional: false } : null;
  } catch (error) {
    const reason = getErrorCode(error);
    // ERR_SYSTEM_ERROR means that the user has no home directory.
    if (['ENOENT', 'ENOTDIR', 'ERR_SYSTEM_ERROR'].includes(reason)) return null;
    return { path, reason, isOptional: !given && ['EACCES', 'EPERM'].includes(reason) };
  }
}
