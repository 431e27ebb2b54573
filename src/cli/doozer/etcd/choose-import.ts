// `doozer etcd import`: loads a snapshot file, or runs a step of the move from a running etcd.
import { CliError, status } from '../../kit/output/cli-error.ts';
import type { Action } from '../subcommand.ts';
import { type EtcdOptions, mirrorModes } from './options.ts';

export const importEtcd: Action<EtcdOptions> = async (context, [file]) => {
  const modes = mirrorModes.filter(([, key]) => context.options[key]).map(([name]) => name);
  if (modes.length > 0) {
    const { runMirrorCommand } = await import('./mirror.ts');
    return runMirrorCommand(context, modes, file ?? null);
  }
  if (file === undefined)
    throw new CliError('doozer: missing FILE; use: doozer etcd import FILE', status.usage);
  for (const name of ['guard', 'reload'] as const)
    if (context.options[name]) throw new CliError(`doozer: --${name} needs --follow`, status.usage);
  if (/^https?:\/\//i.test(file)) {
    const line = `doozer: "${file}" is not a file; to copy a running etcd, add --follow`;
    throw new CliError(line, status.usage);
  }
  const { importSnapshot } = await import('./import.ts');
  await importSnapshot(context, file);
  return status.done;
};
