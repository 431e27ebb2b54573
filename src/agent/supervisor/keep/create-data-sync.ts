import { randomUUID } from 'node:crypto';
import { hostname } from 'node:os';
import { setTimeout as sleep } from 'node:timers/promises';
import { type ClusterSnapshot, DataSync, type KeptData } from '../../run-loop/index.ts';
import { parseLastRun } from '../../run-state/index.ts';
import { sinceBootMs } from '../boot.ts';
import { findProgramProcesses, type ProcessInfo } from '../processes.ts';
import { findWrapperShell } from '../program.ts';
import type { RunDirectory } from '../run-directory.ts';
import { clearAnswers, readAnswers } from './choices.ts';
import { type CommandRunner, runCommand } from './command.ts';
import { CommandSyncedData, readCommandCopy, type SaveCommands } from './command-synced-data.ts';
import { CopiedDirectory } from './copied-directory.ts';
import { DirectoryData, type DirectoryDataDeps, readDirectoryCopy } from './directory-data.ts';
import type { KeptLocation } from './saver.ts';
import { openStoredOptions, writeStoredOptions } from './stored-options.ts';
import { choiceCommands, readKeptViews, writeKeptViews } from './views.ts';

/** `isCopy` is true for a directory that is only loaded and never saved. */
export type KeptDirectorySpec = KeptLocation & { readonly isCopy: boolean };

/** The data that moves with a program. */
export type DataOptions = {
  /** A function, because a store reports through the supervisor's log. */
  readonly directories: (log: (line: string) => void) => readonly KeptDirectorySpec[];
  /** Shell commands that save and load the data instead of `directories`, or `null`. */
  readonly commands: SaveCommands | null;
  readonly beforeSaveCommand: string | null;
};

export const noData: DataOptions = {
  directories: () => [],
  commands: null,
  beforeSaveCommand: null,
};

export type DataSyncContext = {
  readonly runDirectory: RunDirectory;
  readonly boot: string;
  readonly log: (line: string) => void;
  /** Returns the variables for the commands that run under the lock with this token. */
  readonly createEnv: (token: number) => Readonly<Record<string, string>>;
  /** `null` if the run has no lock. */
  readonly readCluster: (() => Promise<ClusterSnapshot>) | null;
  /** Replaces the search of this machine's process table. */
  readonly findProgram?: DirectoryDataDeps['findProgram'];
};

function findProgram(run: RunDirectory): () => readonly ProcessInfo[] {
  const marker = run.processMarker();
  const shell = findWrapperShell(marker);
  return () => findProgramProcesses(marker, shell);
}

export function createDataSync(options: DataOptions, context: DataSyncContext): DataSync {
  const { boot, createEnv, log, readCluster, runDirectory: run } = context;
  const runUserCommand: CommandRunner = (command, { signal, token }) =>
    runCommand(run, { ...command, env: createEnv(token) }, signal);
  const directoryDeps = {
    runName: run.name,
    beforeSaveCommand: options.beforeSaveCommand,
    runCommand: runUserCommand,
    findProgram: context.findProgram ?? (() => findProgram(run)),
  };
  const data: KeptData[] = options
    .directories(log)
    .map((spec) =>
      spec.isCopy ? new CopiedDirectory(spec) : new DirectoryData({ ...spec, boot }, directoryDeps),
    );
  if (options.commands !== null)
    data.push(new CommandSyncedData(run, options.commands, runUserCommand));
  return new DataSync({
    data,
    previousOptions: {
      read: () => openStoredOptions(run),
      write: (stored) => writeStoredOptions(run, stored),
      readCopy: (source) =>
        'command' in source ? readCommandCopy(run) : readDirectoryCopy(source.directory),
    },
    records: readCluster && {
      readCluster,
      known: {
        read: () => parseLastRun(run.readFirstLine('last-run') ?? ''),
        write: (last) => void run.writeFirstLine('last-run', JSON.stringify(last)),
        flush: () => run.flush('last-run'),
      },
      host: hostname(),
      boot,
      nowMs: sinceBootMs,
      createId: randomUUID,
    },
    readViews: () => readKeptViews(run),
    writeViews: (views) => writeKeptViews(run, views),
    describeChoices: (view) =>
      choiceCommands(run.path, view).map(({ command, effect }) => `to ${effect}: ${command}`),
    readAnswers: () => readAnswers(run),
    clearAnswers: () => clearAnswers(run),
    log,
    sleep: (ms, signal) => sleep(ms, undefined, { signal }).catch(() => undefined),
    wallMs: () => Date.now(),
    formatTime: (ms) => new Date(ms).toISOString(),
  });
}
