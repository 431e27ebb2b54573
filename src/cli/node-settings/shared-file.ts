// The configuration file that all machines of a cluster share, as `doozer init` writes it.
import { statSync } from 'node:fs';
import { formatShellCommand } from '../../base/index.ts';
import { parseGoBoolean } from '../kit/arguments/command-line.ts';
import type { Terminal } from '../kit/terminal.ts';
import type { Setting, Settings } from './setting.ts';

const membersOnly =
  /^(seed(-count)?|backup(-.*)?|restore-wait|member-timeout|min-voters|hand-over-slot|status-interval)$/;

/** Lets --replica use the members' file: it reads from their seeds, and ignores their other options. */
export function adaptFileToReplica(settings: Map<string, Setting>): void {
  const [replica, seed] = [settings.get('replica'), settings.get('seed')];
  if (replica?.source === 'file' || parseGoBoolean(replica?.values.at(-1) ?? '') !== true) return;
  if (seed?.source === 'file' && !settings.has('join')) settings.set('join', seed);
  for (const [name, { source }] of settings)
    if (source === 'file' && membersOnly.test(name)) settings.delete(name);
}

/** Only warns, because a container's mounted secret is often readable by all of its users. */
export function warnIfAuthorityIsPublic(
  settings: Settings,
  file: string | undefined,
  { printError }: Pick<Terminal, 'printError'>,
): void {
  if (file === undefined || settings.get('tls-authority')?.name !== 'tls-authority') return;
  const mode = statSync(file, { throwIfNoEntry: false })?.mode ?? 0;
  if (process.platform !== 'win32' && (mode & 0o004) !== 0)
    printError(
      `doozerd: warning: other users can read ${file}, which grants full access to the cluster; run: ${formatShellCommand(['chmod', '600', file])}`,
    );
}
