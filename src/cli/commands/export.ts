import { limits } from '../../base/index.ts';
import { CliError, status } from '../cli-error.ts';
import { writeBuffered } from '../files/buffered-output.ts';
import { directoryPrefix, formatFileCount, walkPrefix } from '../files/listing.ts';
import { loadFormat, parseFormatName } from '../formats/document.ts';
import type { Entry } from '../formats/format.ts';
import { lastGiven } from '../go-flags.ts';
import { missingPathLine, parsePathArgument } from '../path-argument.ts';
import type { Subcommand } from '../subcommand.ts';

export const exportTree: Subcommand = {
  name: 'export',
  args: ['path'],
  flags: [{ name: 'format', value: 'format', text: 'json, yaml or env', byDefault: 'json' }],
  summary: 'print a directory as JSON, YAML or .env',
  help: `Prints the files below the directory <path>, as of one revision, in a form that "doozer import" reads back byte for byte.
Directories become nested objects or, in a .env file, name parts that are joined with "__". Every value is a string.

A binary value is written as {"$base64": TEXT} in JSON, with the tag !!binary in YAML, and as base64 followed by
"# doozer:base64" in a .env file. That form is also used for text that a .env file cannot quote safely.

Files with a lease, such as locks, are omitted, because importing them would make them permanent. An export of / omits
/ctl. Exit status 1 if <path> does not exist. After any other failure the output is incomplete, and the status is 2.`,
  examples: ['doozer export /config >config.json', 'doozer export /config/web --format env >.env'],
  run: async ({ connect, flags, note, terminal }, [given = '']) => {
    const path = parsePathArgument(given);
    const name = parseFormatName(lastGiven(flags, 'format') ?? 'json');
    const client = await connect();
    const revision = await client.revision();
    const top = await client.stat(path, { revision });
    if (top === null) throw new CliError(missingPathLine(path), status.not);
    if (top.kind === 'file')
      throw new CliError(`Error: ${path} is a file; export its directory, or use "doozer cat"`);
    const prefix = directoryPrefix(path);
    let leased = 0;
    async function* entries(): AsyncGenerator<Entry> {
      for await (const file of walkPrefix(client, prefix, { revision })) {
        if (file.lease === 0) yield { name: file.path.slice(prefix.length), body: file.body };
        else leased++;
      }
    }
    const bytes = await writeBuffered(terminal, (await loadFormat(name)).print(entries()));
    if (leased > 0) note(`doozer: warning: omitted ${formatFileCount(leased)} with a lease`);
    const bytesMax = name === 'yaml' ? limits.importYamlBytesMax : limits.importBytesMax;
    if (bytes > bytesMax) {
      note(
        `doozer: warning: "doozer import" reads at most ${bytesMax} bytes; export the subdirectories one at a time`,
      );
    }
  },
};
