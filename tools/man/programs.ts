// doozer(1) and doozerd(8): the programs' help texts, plus sections that are too long for the help.

import type { Command } from 'commander';
import {
  createDoozerdProgram,
  createProgram,
  doozerdExamples,
  doozerdNotes,
  doozerExamples,
  doozerNotes,
  formatHelp,
  listCommandPath,
} from '../../src/cli/index.ts';
import { formatDoubts } from './doubts.ts';
import { body, bold, definition, escapeRoff, italic, page, type Section, seeAlso } from './roff.ts';

const doozerDescription = `An option's value is the next word or follows "=". One-letter switches can be combined, as in "rm -rf". A long
option is also accepted with a single dash.

A body of more than 1 MiB is rejected before anything is sent.

A command tries all the given addresses for four seconds. A request times out after about five seconds, with an error
that says whether it may have taken effect. "wait" and "watch" stop waiting only at "--timeout", at Ctrl-C, or when a revision has
been compacted. If their node fails, they continue on another one.

If the reader closes standard output, as "head" does, the program exits with status 0.`;

const doozerStatuses = `  0    success
  1    a revision mismatch, a failed comparison in a transaction, an election without a leader, no such lease, a job
       that needs attention, or a missing path for cat, ls, tree, rm, cp, mv or export
  2    a bad option, or any other error. A line that begins with "Error: " ends, on a terminal, with the error's name
       from doozer-protocol(7), such as (ISDIR), plus a more specific code if the name is OTHER. In a file or pipe the
       name comes first, and details may follow it
  3    config: not every program has confirmed the configuration, or a node could not be checked
  122  lock --try: the lock is held by another client
  123  elect and lock: the program was terminated because the lease was lost or about to expire
  126  elect and lock: the program cannot be run
  127  a missing or unknown command, or wrong or conflicting arguments; elect and lock: no such program
  130  Ctrl-C`;

const doozerErrors = `With --json, an error is one line on standard error:

  {"error": NAME, "code": CODE, "message": TEXT, "effect": EFFECT, "retry": RETRY, "status": STATUS}

"effect" is "none" if the command certainly had no effect, and "unknown" if it may have taken effect or still may.
For errors that do not come from a cluster request, "error" and "code" are null and "retry" is absent. If revisions
have been compacted, "oldestRevision" is the oldest one available. Notices have the form {"message": TEXT}.`;

const doozerdStatuses = `  0  the node shut down on request
  1  the node could not start or could not continue; one line gives the reason
  2  an option is unknown, or a value or the configuration file cannot be parsed

For "check", see COMMANDS.`;

const doozerdSignals = `  SIGTERM, SIGINT  shut down gracefully: transfer leadership, finish accepted requests, sync the log, and exit with
                   status 0
  a second signal  exit immediately, which is safe but more disruptive
  SIGHUP           reload the certificates; without TLS, shut down if the node was started on a terminal, and
                   otherwise do nothing`;

const doozerdFiles = `The data directory (--data-dir) contains the node's identity, its log, and snapshots of the tree. A node that restarts on the
same directory is the same member; without it, it is a new node. Only one node can use a directory at a time.
"--data-dir none" keeps everything in memory, so the node has a new identity at each start.`;

const doozerdNetwork = `One port serves all traffic: legacy clients (doozer-protocol(7)), the library and doozer(1), other nodes, and
"GET /livez" and "GET /readyz" over HTTP. The other nodes must be able to reach the address of --listen.`;

const optionList = (command: Command): string =>
  command
    .createHelp()
    .visibleOptions(command)
    .filter(({ long }) => long !== '--help' || command.parent === null)
    .map(({ description, flags, long, short }) => {
      const names = [short, long]
        .flatMap((name) => (name === undefined ? [] : bold(name)))
        .join(', ');
      const value = /<(.*)>/.exec(flags)?.[1];
      return definition(
        value === undefined ? names : `${names} ${italic(value)}`,
        `${description}.`,
      );
    })
    .join('\n');

/** Describes each command below `parent`, followed by its own commands. */
const commandList = (parent: Command): string[] =>
  parent
    .createHelp()
    .visibleCommands(parent)
    .flatMap((command) => {
      const usage = command.usage().replace('[options]', '');
      const heading = [...listCommandPath(command).slice(1), usage.trim()].join(' ');
      const examples = formatHelp(command).slice(command.helpInformation().length);
      return [
        `.SS ${escapeRoff(heading.trimEnd())}`,
        body(`${command.description()}${examples.replace('Examples:', '')}`.trimEnd()),
        optionList(command),
        ...commandList(command),
      ].filter((part) => part !== '');
    });

/** Separates the paragraphs about the environment from the rest of the notes. */
function splitNotes(notes: string): { readonly environment: string; readonly manner: string } {
  const paragraphs = notes.trim().split(/\n{2,}/);
  const isEnvironment = (text: string): boolean => text.startsWith('Environment:\n');
  return {
    environment: paragraphs
      .filter(isEnvironment)
      .map((text) => text.slice(text.indexOf('\n') + 1))
      .join('\n'),
    manner: paragraphs.filter((text) => !isEnvironment(text)).join('\n\n'),
  };
}

const synopsis = (name: string, rest: string): Section => [
  'SYNOPSIS',
  `${bold(name)} ${escapeRoff(rest)}`,
];

export function doozerPage(version: string): string {
  const program = createProgram();
  const { environment, manner } = splitNotes(doozerNotes);
  const head = { name: 'doozer', section: 1, summary: 'read and write a doozer cluster', version };
  return page(head, [
    synopsis('doozer', '[options] COMMAND [options] [args]'),
    ['DESCRIPTION', body(`${manner}\n\n${doozerDescription}`)],
    ['OPTIONS', optionList(program)],
    ['COMMANDS', commandList(program).join('\n')],
    ['INSISTING', formatDoubts()],
    ['EXIT STATUS', body(doozerStatuses)],
    ['ERRORS', body(doozerErrors)],
    ['ENVIRONMENT', body(environment)],
    ['EXAMPLES', body(doozerExamples)],
    seeAlso('doozerd(8)', 'doozer-uri(7)', 'doozer-protocol(7)'),
  ]);
}

export function doozerdPage(version: string): string {
  const program = createDoozerdProgram();
  const { environment, manner } = splitNotes(doozerdNotes);
  const head = { name: 'doozerd', section: 8, summary: 'run a node of a doozer cluster', version };
  return page(head, [
    synopsis('doozerd', '[options]'),
    ['DESCRIPTION', body(`Runs one node of a doozer cluster until it is stopped.\n\n${manner}`)],
    ['OPTIONS', optionList(program)],
    ['COMMANDS', commandList(program).join('\n')],
    ['NETWORK', body(doozerdNetwork)],
    ['FILES', body(doozerdFiles)],
    ['SIGNALS', body(doozerdSignals)],
    ['EXIT STATUS', body(doozerdStatuses)],
    ['ENVIRONMENT', body(environment)],
    ['EXAMPLES', body(doozerdExamples)],
    seeAlso('doozer(1)', 'doozer-uri(7)', 'doozer-protocol(7)'),
  ]);
}
