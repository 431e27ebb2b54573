import type { Command } from 'commander';
import { limits } from '../../../base/index.ts';
import { formatExamples } from '../help-texts.ts';
import { atOption } from '../shared-options.ts';
import type { Act } from '../subcommand.ts';

export function addExportCommand(program: Command, act: Act): void {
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

Files with a lease or a TTL, such as locks, are omitted, because importing them would make them permanent. An export of / omits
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
    .action(act(async () => (await import('./export.ts')).exportTree));
}
