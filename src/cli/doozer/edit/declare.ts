import type { Command } from 'commander';
import { formatExamples } from '../help-texts.ts';
import { messageOption } from '../shared-options.ts';
import type { Act } from '../subcommand.ts';

export function addEditCommand(program: Command, act: Act): void {
  program
    .command('edit <path>')
    .summary('change a file in your editor')
    .description(`Opens the file at <path> in $VISUAL, $EDITOR or vi, and writes it back if you changed it. A missing file is created, and
an existing one keeps its lease or expiry. If the value did not end with a newline, the one that the editor adds is removed.

Nothing is written, and the exit status is 1, if another client writes or deletes the file meanwhile, or if a running
program rejects it as its configuration. After any failure, your text remains in a local file, which the error names.
If the file expires meanwhile, the command asks whether to create it again, and with which TTL.

Prints the new revision, and on standard error the changed settings of a configuration document.
With --json: {"path": PATH, "revision": REV}.`)
    .addOption(messageOption)
    .addHelpText(
      'after',
      formatExamples([
        'doozer edit /config/nginx.conf',
        "EDITOR='code --wait' doozer edit /config/web.json",
      ]),
    )
    .action(act(async () => (await import('./edit.ts')).edit));
}
