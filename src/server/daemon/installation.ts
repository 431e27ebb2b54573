// A node loads some packages and files only when a request needs them. Without this check, an
// incomplete installation would pass its health probes and fail those requests.
import { accessSync, readFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { basename } from 'node:path';
import { ClusterError, errorMessage } from '../../base/index.ts';
import { listEtcdPorts } from './etcd-ports.ts';
import type { DaemonOptions } from './options.ts';

type OnDemandPackage = {
  readonly specifier: string;
  readonly isNeeded: (options: DaemonOptions) => boolean;
  /** Loading also finds missing files inside the package, but costs time and memory. */
  readonly check: 'load' | 'resolve';
};

const servesEtcd = (options: DaemonOptions): boolean => listEtcdPorts(options).length > 0;
const usesS3 = ({ backup }: DaemonOptions): boolean => /^s3:/i.test(backup?.url ?? '');

/** The packages that a node may first use after its start. None of them has dependencies. */
export const onDemandPackages: readonly OnDemandPackage[] = [
  { specifier: '@bufbuild/protobuf/wire', isNeeded: servesEtcd, check: 'load' },
  { specifier: 'bcryptjs', isNeeded: () => true, check: 'resolve' },
  { specifier: 'aws4fetch', isNeeded: usesS3, check: 'resolve' },
  { specifier: 'undici', isNeeded: usesS3, check: 'resolve' },
];

/** @throws ERR_INTERNAL if a package or file that the options need is missing. */
export function verifyInstallation(options: DaemonOptions): void {
  const require = createRequire(import.meta.url);
  for (const { check, isNeeded, specifier } of onDemandPackages) {
    if (!isNeeded(options)) continue;
    verify(`the package ${specifier}`, () =>
      check === 'load' ? require(specifier) : require.resolve(specifier),
    );
  }
  const { backup, web } = options;
  if (web !== null) verify('the web view', () => accessBundledFiles('ui'));
  if (backup) verify('the backup process', () => accessBundledFiles(basename(backup.program)));
}

/** Checks the files that tools/bundle.mjs has listed for `user`. Unbundled code has no such list. */
function accessBundledFiles(user: string): void {
  if (/\/installation\.[jt]s$/.test(import.meta.url)) return;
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
