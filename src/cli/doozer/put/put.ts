import { stat } from 'node:fs/promises';
import { utf8 } from '../../../base/index.ts';
import { valueBytesMaxAt } from '../../../core/paths/index.ts';
import { parseTtl } from '../../kit/arguments/durations.ts';
import { parseFileArgument } from '../../kit/arguments/path-argument.ts';
import { CliError, status } from '../../kit/output/cli-error.ts';
import { checkWithPrograms } from '../files/check-programs.ts';
import { readLocalFile } from '../files/input.ts';
import type { Action, CommandContext } from '../subcommand.ts';

type PutOptions = {
  readonly ifRevision?: number;
  readonly ifAbsent?: boolean;
  readonly ttl?: string;
  readonly lease?: number;
};

export const put: Action<PutOptions> = async (context, [given = '', value]) => {
  const path = parseFileArgument(given);
  const { ifAbsent: isAbsent, ifRevision: expected, lease, ttl } = context.options;
  if (isAbsent && expected !== undefined) throw conflict('--if-absent', '--if-revision');
  if (ttl !== undefined && lease !== undefined) throw conflict('--ttl', '--lease');
  const ttlMs = ttl === undefined ? null : parseTtl(ttl, '--ttl');
  const body = await readValue(context, value, valueBytesMaxAt(path));
  const ifRevision = isAbsent ? 0 : expected;
  await checkWithPrograms(context, [{ path }], () => body);
  const client = await context.connect();
  const revision = await client.set(path, body, {
    ...(ifRevision !== undefined && { ifRevision }),
    ...(lease !== undefined && { lease }),
    ...(ttlMs !== null && { ttlMs }),
  });
  await context.print(`${revision}\n`, { path, revision });
};

const conflict = (one: string, other: string): CliError =>
  new CliError(`doozer: ${one} and ${other} cannot be combined`, status.usage);

function rejectEmptyValue({ lifts, optionFor }: CommandContext, reason: string): void {
  if (lifts('empty-value')) return;
  throw new CliError(
    `Error: ${reason}, so nothing was written; for an empty file, add ${optionFor('empty-value')}`,
  );
}

async function readValue(
  context: CommandContext,
  value: string | undefined,
  bytesMax: number,
): Promise<Uint8Array> {
  if (value === undefined || value === '-') {
    const body = await context.terminal.readInput(bytesMax);
    if (body.length === 0)
      rejectEmptyValue(context, 'there is no value and standard input is empty');
    return body;
  }
  if (/^@(?!@)/.test(value)) {
    const file = value.slice(1);
    const body = await readLocalFile(
      file,
      bytesMax,
      '; for a value that starts with "@", write "@@"',
    );
    if (
      body.length === 0 &&
      file !== '/dev/null' &&
      !(await stat(file).catch(() => null))?.isFile()
    )
      rejectEmptyValue(context, `"${file}" gave no data, as when a command fails`);
    return body;
  }
  // Node replaces invalid bytes in arguments with this character, so the original value is lost.
  if (!value.includes('\ufffd')) return utf8(value.replace(/^@/, ''));
  throw new CliError('Error: the value is not valid UTF-8; pass it on standard input or as @FILE');
}
