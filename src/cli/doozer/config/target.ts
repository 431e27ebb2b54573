import {
  type DocumentFormat,
  documentEndings,
  formatOfDocument,
} from '../../../core/documents/index.ts';
import { parsePathArgument } from '../../kit/arguments/path-argument.ts';
import { CliError, status } from '../../kit/output/cli-error.ts';
import type { CommandContext } from '../subcommand.ts';

export type DocumentName = { readonly path: string; readonly format: DocumentFormat };

/** A document, or a directory if `format` is `null`. */
export type ConfigTarget = DocumentName | { readonly path: string; readonly format: null };

/** A new directory needs a trailing slash, so that a forgotten ending does not create one. @throws CliError */
export async function findTarget({ connect }: CommandContext, text: string): Promise<ConfigTarget> {
  const path = parsePathArgument(text);
  const kind = (await (await connect()).stat(path))?.kind;
  if (kind === 'directory' || (kind === undefined && text.endsWith('/')))
    return { path, format: null };
  const format = formatOfDocument(path);
  if (format !== null) return { path, format };
  const advice =
    kind === 'file'
      ? 'use "doozer cat" and "doozer put" for this file'
      : `to create a directory, write ${path}/`;
  throw new CliError(
    `Error: ${path} is neither a directory nor a document, whose name ends in ${documentEndings}; ${advice}`,
    kind === 'file' ? status.failed : status.not,
  );
}
