import type { Command } from 'commander';
import { formatExamples } from '../help-texts.ts';
import type { Act } from '../subcommand.ts';

export function addLogLevelCommand(program: Command, act: Act): void {
  program
    .command('log-level [level] [node]')
    .summary("print or change a node's log level")
    .description(`Sets a node's log level to error, info (the default) or debug, until it is changed again or the node restarts. Without
<level>, prints the current level. <node> is an id, an id prefix, an address, or "all"; the default is the connected node.
On the node's machine, SIGUSR2 toggles debug logging. Exit status 2 if a node did not respond.

Prints the id, address and level of each node. With --json: {"node": ID, "address": ADDRESS, "level": LEVEL}.`)

    .addHelpText('after', formatExamples(['doozer log-level debug']))
    .action(
      act(async () => (await import('./log-level.ts')).logLevel, {
        isForOperators: true,
      }),
    );
}
