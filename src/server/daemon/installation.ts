// A node loads some packages and files only when a request needs them. Without this check, an
// incomplete installation would pass its health probes and fail those requests.
import { accessSync, readFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { basename } from 'node:path';
import { ClusterError, errorMessage } from '../../base/index.ts';
import type { DaemonOptions } from './options.ts';

const s3Packages = [
  // Its file contains the other providers too.
  '@aws-sdk/credential-provider-sso',
  '@smithy/core/config',
  '@smithy/fetch-http-handler',
  'aws4',
];

const usesS3 = ({ backup }: DaemonOptions): boolean => /^s3:/i.test(backup?.url ?? '');

/** @throws ERR_INTERNAL if a package or file that the options need is missing. */
export function verifyInstallation(options: DaemonOptions): void {
  verify('the package bcryptjs', () => createRequire(import.meta.url).resolve('bcryptjs'));
  const bundled = ['@bufbuild/protobuf/wire', ...(usesS3(options) ? s3Packages : [])];
  for (const name of bundled) verify(`the package ${name}`, () => accessBundledFiles(name));
  const { backup, web } = options;
  if (web !== null) verify('the web view', () => accessBundledFiles('ui'));
  if (backup) verify('the backup process', () => accessBundledFiles(basename(backup.program)));
}

/** Checks the files that tools/build/bundle.mjs has listed for `user`. Unbundled code has no such list. */
function accessBundledFiles(user: string): void {
  if (/\/installation\.ts$/.test(import.meta.url)) return;
  const text = readFileSync(new URL('./on-demand.json', import.meta.url), 'utf8');
  const lists: Readonly<Record<string, readonly string[]>> = JSON.parse(text);
  for (const name of lists[user] ?? []) accessSync(new URL(name, import.meta.url));
}

function verify(what: string, check: () => unknown): void {
  try {
    check();
  } catch (error) {
    const [reason] = errorMessage(error).split('\n');
    const message = `Cannot load ${what} (${reason}): the installation is incomplete; install doozer again, with its dependencies`;
    throw new ClusterError('ERR_INTERNAL', message, { cause: error });
  }
}
