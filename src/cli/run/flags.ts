import { aliveFlags, checkFlags } from '../arguments/check-options.ts';
import type { Flag } from '../arguments/flags.ts';
import {
  advertiseFlag,
  backupKeyFlag,
  graceFlag,
  idFlag,
  lengthFlag,
  metaFlag,
  portFlag,
  tagFlag,
} from '../arguments/shared-flags.ts';
import type { CommandContext } from '../subcommand.ts';

export const runFlags = [
  {
    ...lengthFlag,
    description: 'how long the lease lasts without a keep-alive (default 10s; 15s with --one)',
  },
  {
    ...graceFlag,
    description: 'how long the program has to exit before it is killed (default 10s)',
  },
  { ...backupKeyFlag, description: 'the key that encrypts the store of --keep or --from' },
  {
    name: 'start',
    valuePlaceholder: 'duration',
    description: 'how long the program may take to start (default 5m)',
  },
  ...checkFlags,
  ...aliveFlags,
  {
    name: 'watchdog',
    valuePlaceholder: 'duration',
    description: 'restart the program if it does not touch the file $DOOZER_ALIVE within this time',
  },
  advertiseFlag,
  idFlag,
  tagFlag,
  {
    ...portFlag,
    description:
      "the program's main port, such as 8080, or a named one, such as metrics=9090; may be repeated",
  },
  metaFlag,
  {
    name: 'local',
    valuePlaceholder: null,
    description: 'supervise the program on this machine only, without a cluster',
  },
  {
    name: 'one',
    valuePlaceholder: null,
    description:
      'run the program on only one of the machines that run this command, with the others on standby',
  },
  { name: 'stop', valuePlaceholder: null, description: 'stop the program without restarting it' },
  { name: 'restart', valuePlaceholder: null, description: 'stop the program and start it again' },
  { name: 'logs', valuePlaceholder: null, description: "print the program's recent output" },
  {
    name: 'follow',
    aliases: ['f'],
    valuePlaceholder: null,
    description: 'with --logs, also print new output until the run stops',
  },
  {
    name: 'signal',
    valuePlaceholder: 'name',
    description: "send a signal, such as HUP, to the program's main process on this machine",
  },
  {
    name: 'forget',
    valuePlaceholder: null,
    description: 'delete the state and the output of a stopped run',
  },
  {
    name: 'force',
    valuePlaceholder: null,
    description:
      'with --forget, proceed even if data may be unsaved; with --stop, exit with 0 and let a standby start even if the final save fails',
  },
  {
    name: 'env',
    valuePlaceholder: 'name=value',
    isRepeatable: true,
    description:
      'set an environment variable for the program, but not for the supervisor; overrides --env-from, and may be repeated',
  },
  {
    name: 'env-from',
    valuePlaceholder: 'path',
    isRepeatable: true,
    description:
      'pass the files below this directory in the cluster as environment variables, and restart the program when they change; may be repeated',
  },
  {
    name: 'env-allow',
    valuePlaceholder: 'name',
    isRepeatable: true,
    description: 'let --env-from set a protected variable, such as NODE_OPTIONS; may be repeated',
  },
  {
    name: 'unit',
    valuePlaceholder: null,
    description: 'print a systemd unit that runs this command at boot',
  },
  {
    name: 'unit-secrets',
    valuePlaceholder: null,
    description: 'print the secrets that --unit omits, for the file /etc/doozer/run/NAME.env',
  },
  {
    name: 'stop-signal',
    valuePlaceholder: 'name',
    description:
      'the signal that asks the main process to exit, such as INT or QUIT (default TERM)',
  },
  {
    name: 'drain',
    valuePlaceholder: 'duration',
    description:
      'how long a stop or restart waits for the requests that gateways have in flight (default 15s)',
  },
  {
    name: 'stop-time',
    valuePlaceholder: 'duration',
    description: 'how long a stop may take, including retries of the final save (default 90s)',
  },
  {
    name: 'keep',
    valuePlaceholder: 'dir=store',
    isRepeatable: true,
    description:
      'a data directory that follows the program between machines, and the store that it is saved to; may be repeated',
  },
  {
    name: 'from',
    valuePlaceholder: 'dir=store',
    isRepeatable: true,
    description:
      'start an additional instance with a copy of the data that --keep has saved; its changes are not saved',
  },
  {
    name: 'exclude',
    valuePlaceholder: 'path',
    isRepeatable: true,
    description:
      'a file or directory inside the --keep directory that is not saved; may be repeated',
  },
  {
    name: 'choose',
    valuePlaceholder: 'choice',
    description:
      'if the run is waiting for a decision, which data to use for its --keep directory: consistent, newest, local or store',
  },
  {
    name: 'unsaved-wait',
    valuePlaceholder: 'duration',
    description:
      'with --one, how long to wait for a machine that could not save its changes, before starting without them (default: until a choice is made)',
  },
  {
    name: 'before-save',
    valuePlaceholder: 'command',
    description:
      'a command that prepares the --keep directory for copying while the program runs; without it, the program is paused briefly',
  },
  {
    name: 'save',
    valuePlaceholder: 'command',
    description: 'instead of --keep, a command that saves the data every minute and after a stop',
  },
  {
    name: 'load',
    valuePlaceholder: 'command',
    description:
      'a command that loads the data saved by --save if another machine ran the program last; needs --one',
  },
  {
    name: 'state',
    valuePlaceholder: 'folder',
    description:
      'the directory for the state of runs on this machine (default ~/.local/state/doozer)',
  },
] as const satisfies Flag[];

export type RunContext = CommandContext<typeof runFlags>;
