import type { Command } from 'commander';
import { limits } from '../../base/index.ts';
import type { Act } from '../subcommand.ts';
import { addBackupCommand } from './backup.ts';
import { addEtcdCommand } from './etcd.ts';
import { checkHelp, formatExamples } from './help-texts.ts';
import { atOption, messageOption } from './shared-options.ts';

export function addDataCommands(program: Command, act: Act): void {
  program.commandsGroup('Move and recover data:');

  program
    .command('export <path>')
    .summary('print a directory as JSON, YAML or .env')
    .description(`Prints the files below the directory <path>, as of one revision, in a form that "doozer import" reads back byte for byte.
Directories become nested objects or, in a .env file, name parts that are joined with "__". Every value is a string.
A directory whose names are 0 to n is printed as an object, with a warning, or with --lists as a list.
The consul format is that of "consul kv export". It has whole paths, so import it into "/" or <path>. --at reads the files
from the history, as "doozer history --at" does.

A binary value is written as {"$base64": TEXT} in JSON, and with the tag !!binary in YAML. In a .env file it needs
--allow base64, and is followed by "# doozer:base64". A warning names the other values that a shell or dotenv would misread.
YAML can have up to ${limits.exportYamlDepthMax} levels.

Files with a lease, such as locks, are omitted, because importing them would make them permanent. An export of / omits
/ctl. Exit status 1 if <path> does not exist. After any other failure the output is incomplete, and the status is 2.
"doozer import" rejects such output, because the first and last lines of YAML are markers. In a .env file of over 32 KiB,
the markers are the variables DOOZER_EXPORT_START and DOOZER_EXPORT_END.`)
    .option('--format <format>', 'json, yaml, env or consul (default json)')
    .option('--lists', 'in JSON and YAML, print a directory whose names are 0 to n as a list')
    .addOption(atOption)
    .option('--prefix', 'with --format consul, export every file whose path starts with <path>')
    .addHelpText(
      'after',
      formatExamples([
        'doozer export /config >config.json',
        'doozer export /config --format yaml --lists',
        'doozer export /config/web --format env >.env',
      ]),
    )
    .action(act(async () => (await import('../commands/export.ts')).exportTree));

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
"404: Not Found" in place of all files, needs --allow failed-input. To delete everything, import {}.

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
      'delete the files below <path> that are not in the input, unless they have a lease',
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
    .action(
      act(async () => (await import('../commands/import.ts')).importTree, { outlivesReader: true }),
    );

  addBackupCommand(program, act);

  addEtcdCommand(program, act);
}
