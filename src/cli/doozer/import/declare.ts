import type { Command } from 'commander';
import { limits } from '../../../base/index.ts';
import { checkHelp, formatExamples } from '../help-texts.ts';
import { messageOption } from '../shared-options.ts';
import type { Act } from '../subcommand.ts';

export function addImportCommand(program: Command, act: Act): void {
  program
    .command('import <path> [file]')
    .summary('write the keys of a JSON, YAML, TOML, .env or properties file to a directory')
    .description(`Reads the local <file>, or standard input, and writes each of its values to a file below the directory <path>. Objects
become directories, and so do lists, with the names 0, 1 and so on. A list that has become shorter needs --prune-lists, which
deletes only its surplus items, or --merge.
In a .env file, DB__HOST stands for DB/HOST.
The output of "consul kv export" and "etcdctl get -w json" is recognised. A Consul export of <path> itself returns to
its own paths.
Values stay text as they are written: 007, 1e3, no and null are not reinterpreted. See "doozer help export" for binary values.
A warning names what a directory cannot keep, such as empty lists and nulls. "doozer config apply" keeps a whole document.

The whole input is checked first, and an error names the line. Only files that differ are written. Up to ${limits.transactionOperationsMax} changes with
1 MiB in total are atomic. More are written in several steps, after a warning. An import that deletes or overwrites
files prints the command that undoes it.

An incomplete export is rejected. On a terminal, --prune asks before it deletes most of the directory. In a script, it
needs --yes for "/" and for a path with a trailing slash. An input that looks like a failure, such as [], or
{} or "404: Not Found" in place of all files, needs --allow failed-input.

${checkHelp}

Prints "added", "changed" or "deleted" and the path for each change. With --json, each line is {"path": PATH,
"change": WORD}, and --dry-run adds "previous" and "body", or "previousBase64" and "bodyBase64", which hide
nothing. Exit status 1 if another client writes an affected file meanwhile.`)
    .option(
      '--format <format>',
      "json, yaml, toml, env or properties (default: by the file's name, or else its first line)",
    )
    .option(
      '--document <number>',
      'import this document of a YAML or properties file that has several, counting from 1',
    )
    .option(
      '--escape-keys',
      'store each key as one name, with =XX for "/", "=" and the bytes that a name cannot contain',
    )
    .option('--nest', 'append the keys of a Consul export to <path> even if they all start with it')
    .option(
      '--directory-value <name>',
      'if a key has both a value and keys below it, store the value in a file of this name in its directory',
    )
    .option('--dry-run', 'print the changes as a diff that hides likely secrets, and write nothing')
    .option(
      '--prune',
      'delete the files below <path> that are not in the input, unless they have a lease or a TTL',
    )
    .option('--merge', 'delete nothing, not even the surplus items of a list')
    .addOption(messageOption)
    .addHelpText(
      'after',
      formatExamples([
        'doozer import /config config.yaml --prune --dry-run',
        'doozer import /config/web .env',
        'doozer export /config | doozer import /config --address 10.0.1.1:8046',
      ]),
    )
    .action(act(async () => (await import('./import.ts')).importTree, { outlivesReader: true }));
}
