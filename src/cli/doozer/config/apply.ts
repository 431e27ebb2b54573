import { formatShellCommand } from '../../../base/index.ts';
import { DocumentError, formatOfDocument } from '../../../core/documents/index.ts';
import { valueBytesMaxAt } from '../../../core/paths/index.ts';
import { rejectClusterPath } from '../../../operations/files/listing.ts';
import { CliError, status } from '../../kit/output/cli-error.ts';
import { readLocalFile } from '../files/input.ts';
import { readInput } from '../import/input.ts';
import { applyToDirectory, rejectForgottenName } from './directory.ts';
import { toStoredBody } from './encoding.ts';
import type { ConfigContext } from './options.ts';
import { parseBody, updateDocument } from './stored-document.ts';
import { findTarget } from './target.ts';

export async function applyFile(
  context: ConfigContext,
  [given = '', file = '-']: readonly string[],
): Promise<number> {
  if (
    !given.startsWith('/') &&
    formatOfDocument(given) !== null &&
    (file === '-' || file.startsWith('/'))
  ) {
    const words = ['doozer', 'config', 'apply', file === '-' ? 'PATH' : file, given];
    throw new CliError(
      `doozer: the path in the cluster comes first; use: ${formatShellCommand(words)}`,
      status.usage,
    );
  }
  const name = await findTarget(context, given);
  const { path } = name;
  rejectClusterPath(path);
  if (name.format === null) {
    if (!given.endsWith('/')) await rejectForgottenName(context, path);
    return applyToDirectory(context, path, await readInput(context, file, path));
  }
  const { format } = name;
  const source = file === '-' ? 'standard input' : file.replace(/^@/, '');
  const localFormat = formatOfDocument(source) ?? format;
  if (localFormat !== format) {
    throw new CliError(
      `Error: ${source} is ${localFormat.toUpperCase()}, but programs would read ${path} as ${format.toUpperCase()}; give both names the same ending`,
    );
  }
  const bytesMax = valueBytesMaxAt(path);
  const bytes = await (file === '-'
    ? context.terminal.readInput(bytesMax)
    : readLocalFile(source, bytesMax));
  const document = await parseBody(format, bytes);
  if (document instanceof DocumentError) {
    const separator = document.line === null ? ':' : ',';
    throw new CliError(`Error: ${source}${separator} ${document.message}; nothing was written`);
  }
  const body = toStoredBody(bytes);
  return updateDocument(context, name, (stored) => ({
    body,
    document,
    warnings:
      stored?.document instanceof DocumentError
        ? [
            `the stored version was invalid (${stored.document.message}), so every setting counts as added`,
          ]
        : [],
  }));
}
