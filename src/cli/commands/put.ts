import { utf8 } from '../../base/index.ts';
import { valueBytesMaxAt } from '../../core/paths/index.ts';
import { parseLeaseLength } from '../arguments/durations.ts';
import { parseWholeFlag } from '../arguments/numbers.ts';
import { parseFileArgument } from '../arguments/path-argument.ts';
import { leaseFlag, messageFlag } from '../arguments/shared-flags.ts';
import { checkHelp, checkWithPrograms, skipCheckFlag } from '../config/programs.ts';
import { readLocalFile } from '../files/input.ts';
import { CliError, status } from '../output/cli-error.ts';
import { type CommandContext, defineCommand } from '../subcommand.ts';

export const put = defineCommand({
  name: 'put',
  argumentNames: ['path', '[value]'],
  usage: '<path> [value | @file | -]',
  flags: [
    {
      name: 'if-revision',
      valuePlaceholder: 'rev',
      description:
        'write only if the file was last written at this revision; 0 means that it must not exist',
      parse: parseWholeFlag,
    },
    {
      name: 'if-absent',
      valuePlaceholder: null,
      description: 'write only if the file does not exist',
    },
    {
      name: 'ttl',
      valuePlaceholder: 'duration',
      description:
        'delete the file after this time (1s to 24h), unless it is written again; a bare number is seconds',
    },
    leaseFlag,
    skipCheckFlag,
    messageFlag,
  ],
  summary: 'write a file',
  help: `Writes <value> to the file at <path>, exactly as given and without adding a newline. @FILE reads the value from a local
file, and "-" or no value reads standard input. Write "@@" for a value that starts with "@", and put "--" before one
that starts with "-" and is not a number. A value can have up to 1 MiB.

Empty standard input is rejected, because a variable was probably unset, or a command failed. For an empty file, pass ''.

${checkHelp}

Prints the new revision. With --json: {"path": PATH, "revision": REV}. Exit status 1 if a condition is not met.`,
  examples: [
    'doozer put /config/colour blue',
    'doozer put /config/logo @logo.png',
    'doozer put /config/colour green --if-revision 41',
    'doozer put /maintenance on --ttl 10m',
  ],
  run: async (context, [given = '', value]) => {
    const path = parseFileArgument(given);
    const { 'if-absent': isAbsent, 'if-revision': expected, lease, ttl } = context.flags;
    if (isAbsent && expected !== null) throw conflict('--if-absent', '--if-revision');
    if (ttl !== null && lease !== null) throw conflict('--ttl', '--lease');
    const ttlMs = ttl === null ? null : parseLeaseLength(ttl, '--ttl');
    const body = await readValue(context, value, valueBytesMaxAt(path));
    const ifRevision = isAbsent ? 0 : expected;
    await checkWithPrograms(context, [{ path }], () => body);
    const client = await context.connect();
    const revision = await client.set(path, body, {
      ...(ifRevision !== null && { ifRevision }),
      ...(lease !== null && { lease }),
      ...(ttlMs !== null && { ttlMs }),
    });
    await context.print(`${revision}\n`, { path, revision });
  },
});

const conflict = (one: string, other: string): CliError =>
  new CliError(`doozer: ${one} and ${other} cannot be combined`, status.usage);

async function readValue(
  { terminal }: CommandContext,
  value: string | undefined,
  bytesMax: number,
): Promise<Uint8Array> {
  if (value === undefined || value === '-') {
    const body = await terminal.readInput(bytesMax);
    if (body.length > 0) return body;
    throw new CliError(
      "Error: there is no value and standard input is empty, so nothing was written; for an empty file, pass ''",
    );
  }
  if (/^@(?!@)/.test(value)) {
    return readLocalFile(
      value.slice(1),
      bytesMax,
      '; for a value that starts with "@", write "@@"',
    );
  }
  // Node replaces invalid bytes in arguments with this character, so the original value is lost.
  if (!value.includes('\ufffd')) return utf8(value.replace(/^@/, ''));
  throw new CliError('Error: the value is not valid UTF-8; pass it on standard input or as @FILE');
}
