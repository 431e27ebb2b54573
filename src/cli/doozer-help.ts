import { Command } from 'commander';
import { type Flag, kindsOf, optionOf } from './flag-table.ts';
import { gatewayFlags } from './gateway-flags.ts';
import type { FlagKinds } from './go-flags.ts';
import { argumentForm, argumentsOf, type Verb } from './verb.ts';

export const defaultUri = 'doozer:?ca=127.0.0.1:8046';

/** Every option of `doozer`, before and after the command alike. */
export const doozerFlagTable: readonly Flag[] = [
  {
    name: 'a',
    value: 'uri',
    text: 'the cluster to use, "doozer:?ca=HOST:PORT"; with TLS "doozers:?ca=HOST:PORT"',
    byDefault: defaultUri,
  },
  {
    name: 'b',
    value: 'uri',
    text: 'the cluster in which the "cn" of -a is looked up',
  },
  {
    name: 'r',
    value: 'rev',
    text: 'the revision to start from (default -1, the current one)',
    verbs: ['find', 'wait', 'watch'],
  },
  {
    name: 't',
    value: 'duration',
    text: 'give up waiting after this time, such as 300ms or 1m30s (default 0, never; 15s for changes of members)',
    verbs: ['demote', 'elect', 'kick', 'lock', 'promote', 'transfer', 'wait'],
  },
  {
    name: 'length',
    value: 'duration',
    text: 'how long it lasts without a keep-alive (default 15s; register, and run without -one: 10s)',
    verbs: ['elect', 'lock', 'register', 'run'],
  },
  {
    name: 'grace',
    value: 'duration',
    text: 'time for the program to end by itself (default a third of -length; run: 10s)',
    verbs: ['elect', 'lock', 'run'],
  },
  {
    name: 'value',
    value: 'text',
    text: 'what the leader publishes (default host name and process)',
    verbs: ['elect'],
  },
  {
    name: 'lease',
    value: 'id',
    text: 'the lease with whose end the file is deleted',
    verbs: ['add', 'set'],
  },
  {
    name: 'at',
    value: 'when',
    text: 'a time, such as "2026-12-01 10:00", or a revision (default the newest state)',
    verbs: ['backup', 'history'],
  },
  {
    name: 'c',
    value: 'name',
    text: 'the cluster in the store, by its name or id; needed where there are several',
    verbs: ['backup'],
  },
  {
    name: 'backup-key',
    value: 'file',
    text: 'the key that encrypts the backup; run: what -keep stores',
    verbs: ['backup', 'run'],
  },
  {
    name: 'read',
    value: 'glob',
    text: 'what the client may read; may be repeated',
    verbs: ['access'],
  },
  {
    name: 'write',
    value: 'glob',
    text: 'what it may write, and read; may be repeated',
    verbs: ['access'],
  },
  {
    name: 'n',
    value: 'count',
    text: 'how many keys to take (default 1)',
    verbs: ['keys'],
  },
  {
    name: 'form',
    value: 'form',
    text: 'what the keys of a new space are: uuid, number or short (default uuid)',
    verbs: ['keys'],
  },
  {
    name: 'start',
    value: 'value',
    text: 'the first key of a new space of the form short (default 1); run: how long the program may take to start (default 5m)',
    verbs: ['keys', 'run'],
  },
  {
    name: 'skip',
    value: 'number',
    text: 'how many short keys are passed over after a restore (default 10000)',
    verbs: ['keys'],
  },
  {
    name: 'begin',
    value: 'number',
    text: 'the next key of a short space, or the next epoch of a number space',
    verbs: ['keys'],
  },
  {
    name: 'status',
    value: null,
    text: 'print how many keys were given and how many are left instead',
    verbs: ['keys'],
  },
  {
    name: 'check',
    value: 'check',
    text: 'how to check whether it can take requests: tcp, http:/path, https:/path or none (default tcp)',
    verbs: ['register', 'run'],
  },
  {
    name: 'alive',
    value: 'check',
    text: 'how to check whether it hangs; then it is restarted',
    verbs: ['run'],
  },
  {
    name: 'watchdog',
    value: 'duration',
    text: 'restart it when it has not touched the file $DOOZER_ALIVE for so long',
    verbs: ['run'],
  },
  {
    name: 'advertise',
    value: 'host',
    text: 'where others reach it, HOST or HOST:PORT (default the address)',
    verbs: ['register', 'run'],
  },
  {
    name: 'id',
    value: 'name',
    text: 'its name among the instances of the service (default made of the address)',
    verbs: ['register', 'run'],
  },
  {
    name: 'tag',
    value: 'tag',
    text: 'a label of instances, such as blue (register, run: may be repeated)',
    verbs: ['register', 'route', 'run'],
  },
  {
    name: 'port',
    value: 'name=port',
    text: 'one more port, such as metrics=9090; may be repeated; run: also the port where it answers, such as 8080',
    verbs: ['register', 'run'],
  },
  {
    name: 'meta',
    value: 'name=text',
    text: 'a property of the instance, such as zone=a; may be repeated',
    verbs: ['register', 'run'],
  },
  {
    name: 'close',
    value: null,
    text: 'close the connections instead',
    verbs: ['clients'],
  },
  {
    name: 'remove',
    value: null,
    text: 'remove the route',
    verbs: ['route'],
  },
  ...gatewayFlags,
  {
    name: 'weight',
    value: 'number',
    text: 'its share of requests: 0 for none, 100 as usual, 1000 at most',
    verbs: ['services'],
  },
  {
    name: 'local',
    value: null,
    text: 'keep the program alive on this machine; needs no cluster',
    verbs: ['run'],
  },
  {
    name: 'one',
    value: null,
    text: 'of all machines with the same command one runs the program, the others wait to take over',
    verbs: ['run'],
  },
  {
    name: 'stop',
    value: null,
    text: 'stop the program for good',
    verbs: ['run'],
  },
  {
    name: 'restart',
    value: null,
    text: 'stop the program and start it again',
    verbs: ['run'],
  },
  {
    name: 'unit',
    value: null,
    text: 'print a unit for systemd that does the same after each start of the machine',
    verbs: ['run'],
  },
  {
    name: 'stop-signal',
    value: 'name',
    text: 'the signal that asks the main process to exit, such as INT or QUIT (default TERM)',
    verbs: ['run'],
  },
  {
    name: 'stop-time',
    value: 'duration',
    text: 'how long a stop may take (default 90s)',
    verbs: ['run'],
  },
  {
    name: 'keep',
    value: 'dir=store',
    text: 'a folder that moves with the program, and the store through which it does; may be repeated',
    verbs: ['run'],
  },
  {
    name: 'from',
    value: 'dir=store',
    text: 'start one more, with a copy of what -keep has stored; nothing of it is saved',
    verbs: ['run'],
  },
  {
    name: 'exclude',
    value: 'path',
    text: 'a file or directory in the folder of -keep that is not saved; may be repeated',
    verbs: ['run'],
  },
  {
    name: 'choose',
    value: 'choice',
    text: 'select the data for a kept folder when the run asks: consistent, newest, local or store',
    verbs: ['run'],
  },
  {
    name: 'before-save',
    value: 'command',
    text: 'prepares the folder of -keep for a copy while the program runs; without it the program is paused for a moment',
    verbs: ['run'],
  },
  {
    name: 'save',
    value: 'command',
    text: 'instead of -keep: saves the data, every minute and after a stop',
    verbs: ['run'],
  },
  {
    name: 'load',
    value: 'command',
    text: 'loads what -save has saved, on a machine that was not the last one to run the program; needs -one',
    verbs: ['run'],
  },
  {
    name: 'state',
    value: 'folder',
    text: 'the folder of the state of runs on this machine (default ~/.local/state/doozer)',
    verbs: ['run'],
  },
  {
    name: 'by',
    value: 'name',
    text: 'only what this client did, by its name or address; may be repeated',
    verbs: ['history'],
  },
  {
    name: 'since',
    value: 'time',
    text: 'only what was done since: 1h, 2d, or "2026-12-01 10:00"',
    verbs: ['history'],
  },
  {
    name: 'recursive',
    value: null,
    text: 'everything below the path, too',
    verbs: ['del'],
  },
  {
    name: 'yes',
    value: null,
    text: 'do not ask for confirmation; backup: encrypt the objects instead of listing them',
    verbs: ['backup', 'del'],
  },
  {
    name: 'force',
    value: null,
    text: 'try what may cost the cluster its majority, or a client its secret',
    verbs: ['access', 'demote', 'kick', 'promote', 'transfer'],
  },
  {
    name: 'json',
    value: null,
    text: 'print JSON, one value a line, also of what went wrong',
  },
  {
    name: 'h',
    value: null,
    text: 'print help: this, or that of the command before it',
  },
  { name: 'v', value: null, text: 'print the version' },
];

export const doozerFlags: FlagKinds = kindsOf(doozerFlagTable);

export const doozerNotes = `
Options may stand before and after the command, but not after its first argument, except those of access, backup and run.
The exit status is 0 on success, 1 when a revision did not match, 127 for a wrong command line, else 2.
status ends with 1 when somebody should look, with 2 when nobody leads.
elect and lock end with that of their program, 123 when they had to end it.
run NAME ends with 1 when somebody should look.

Environment:
  DOOZER_URI       the cluster to use; -a takes precedence
  DOOZER_BOOT_URI  the cluster where names are looked up; -b takes precedence
  DOOZER_TLSCA     for "doozers:": the file of the CA that signs the nodes' certificates; "tlsca=" takes precedence
  DOOZER_TLSCERT, DOOZER_TLSKEY
                   the files of a certificate to show, and its key; "tlscert=", "tlskey=" take precedence
`;

/** Characters of a command's arguments in the list of commands. */
const termMax = 30;

/** The table of commands. It renders the help and counts arguments; flags were taken out before. */
export function doozerProgram(verbs: readonly Verb[]): Command {
  const termOf = (name: string): string => {
    const verb = verbs.find((known) => known.name === name);
    if (verb === undefined) return name;
    const shown = argumentsOf(verb);
    // One long line would make the column of all others as wide.
    const words = shown.length > termMax ? verb.args.map(argumentForm).join(' ') : shown;
    return `${name} ${words}`.trimEnd();
  };
  const program = new Command('doozer')
    .usage('[options] COMMAND [options] [args]')
    .description(
      'Reads and writes a doozer cluster. "doozer help COMMAND" has the options of each.',
    )
    .helpOption(false)
    .helpCommand(false)
    .configureHelp({ subcommandTerm: (command) => termOf(command.name()) });
  for (const flag of doozerFlagTable) {
    if (flag.verbs === undefined) program.addOption(optionOf(flag));
  }
  for (const verb of verbs) {
    const command = program
      .command(verb.name)
      .usage(`[options] ${argumentsOf(verb)}`.trimEnd())
      .summary(verb.summary)
      .description(verb.summary)
      .helpOption(false)
      .allowExcessArguments(false);
    for (const name of verb.args) command.argument(argumentForm(name));
  }
  return program;
}

/** What `doozer -h` says. */
export const usageText = (program: Command): string => program.helpInformation() + doozerNotes;

/** What `doozer help NAME` says; of an unknown command only how it would be called. */
export function verbHelp(verbs: readonly Verb[], name: string): string {
  if (name === '') return usageText(doozerProgram(verbs));
  const verb = verbs.find((known) => known.name === name);
  const args = verb === undefined ? '' : argumentsOf(verb);
  const usage = `${`Usage: doozer [options] ${name} [options] ${args}`.trimEnd()}\n\n`;
  return verb === undefined ? usage : `${usage}${verb.help}\n${ownOptions(name)}`;
}

/** The options that only some commands have, `name` among them. */
function ownOptions(name: string): string {
  const command = new Command().helpOption(false);
  for (const { verbs, ...flag } of doozerFlagTable) {
    if (verbs?.includes(name)) command.addOption(optionOf(flag));
  }
  const text = command.helpInformation();
  return command.options.length === 0 ? '' : text.slice(text.indexOf('\nOptions:\n'));
}

/** Whether `words` are as many as `command` takes; flags among them are words like any other. */
export async function takesArguments(command: Command, words: readonly string[]): Promise<boolean> {
  let taken = false;
  const silent = { writeOut: () => undefined, writeErr: () => undefined };
  command.exitOverride().configureOutput(silent);
  command.action(() => {
    taken = true;
  });
  try {
    await command.parseAsync(['--', ...words], { from: 'user' });
  } catch {
    return false;
  }
  return taken;
}
