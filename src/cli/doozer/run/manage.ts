// Implements `--logs`, `--signal` and `--forget`, which act on a run of this machine.
import { stripVTControlCharacters } from 'node:util';
import { findUnsaved } from '../../../agent/run-state/index.ts';
import type { RunDirectory, RunView } from '../../../agent/supervisor/index.ts';
import { errorMessage } from '../../../base/index.ts';
import { CliError, status } from '../../kit/output/cli-error.ts';
import type { CommandContext } from '../subcommand.ts';
import type { RunContext } from './options.ts';

export async function printLogs(
  { options, isJson, print, terminal }: RunContext,
  folder: RunDirectory,
): Promise<number> {
  const { readLog } = await import('../../../agent/supervisor/index.ts');
  const decoder = new TextDecoder();
  const follow = options.follow ? terminal.interrupted : null;
  for await (const bytes of readLog(folder, follow)) {
    const text = decoder.decode(bytes, { stream: true });
    if (isJson ? text === '' : bytes.length === 0) continue;
    // A terminal would show the program's colours as escaped text.
    const plain = terminal.isOutputTty === true ? stripVTControlCharacters(text) : bytes;
    await print(typeof plain === 'string' ? Buffer.from(plain) : plain, {
      name: folder.name,
      text,
    });
  }
  return terminal.interrupted.aborted ? status.interrupted : status.done;
}

export async function signalProgram(
  { print }: CommandContext,
  { name, program }: RunView,
  signal: NodeJS.Signals,
): Promise<number> {
  if (program === null) {
    const hint = `"doozer run ${name}" shows why`;
    throw new CliError(`Error: ${name} is not running on this machine; ${hint}`, status.not);
  }
  const { pid } = program;
  try {
    process.kill(pid, signal);
  } catch (error) {
    throw new CliError(`Error: cannot signal ${name}, process ${pid}: ${errorMessage(error)}`);
  }
  await print(`sent ${signal} to ${name}, process ${pid}\n`, { name, signal, pid });
  return status.done;
}

export async function forgetRun(
  { lifts, printNotice, print }: CommandContext,
  folder: RunDirectory,
  { keepers, kept, name, program, record }: RunView,
): Promise<number> {
  const { removeRun } = await import('../../../agent/supervisor/index.ts');
  const isActive = program !== null || keepers.length > 0;
  // Releases up to 0.6.0 store no phase. Their run has had a final save only if it ended with a stop.
  const hasEnded = record?.state === 'ended' || record?.state === 'misconfigured';
  const unsaved = record?.phase
    ? findUnsaved(record.phase, kept)[0]
    : kept.find(({ isCopy, problem }) => !isCopy && (problem !== null || !hasEnded));
  if (!isActive && unsaved !== undefined && !lifts('forget-unsaved')) {
    throw new CliError(
      `Error: ${name} may have unsaved data in ${unsaved.folder}; start and stop the run to save it, or add --force`,
      status.not,
    );
  }
  if (isActive || !(await removeRun(folder))) {
    const hint = `stop it first: doozer run --stop ${name}`;
    throw new CliError(`Error: ${name} is still running; ${hint}`, status.not);
  }
  if (record?.unit) {
    printNotice(
      `doozer: to keep ${name} from starting at boot: sudo systemctl disable ${record.unit}`,
    );
  }
  await print(`${name} is forgotten\n`, { name, forgotten: true });
  return status.done;
}
