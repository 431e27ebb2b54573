// Reads a document from the cluster, and writes its next version with a guard on the revision.
import { ClusterError, limits } from '../../base/index.ts';
import type { FileContent } from '../../client/index.ts';
import {
  DocumentError,
  type DocumentFormat,
  decodeDocument,
  documentEndings,
  formatOfDocument,
  parseDocument,
} from '../../core/documents/index.ts';
import { isFlagOn } from '../arguments/flags.ts';
import { getNumberFlag } from '../arguments/numbers.ts';
import { parseFileArgument } from '../arguments/path-argument.ts';
import { writeBuffered } from '../files/buffered-output.ts';
import { CliError, status } from '../output/cli-error.ts';
import type { CommandContext } from '../subcommand.ts';
import {
  type Difference,
  describeDifference,
  formatDifferenceAsJson,
  formatDifferences,
  listDifferences,
} from './differences.ts';

export type DocumentName = { readonly path: string; readonly format: DocumentFormat };

/** @throws CliError, or ERR_BAD_PATH. */
export function parseDocumentName(text: string): DocumentName {
  const path = parseFileArgument(text);
  const format = formatOfDocument(path);
  if (format !== null) return { path, format };
  throw new CliError(
    `doozer: the name ${path} gives no format; a document's name ends in ${documentEndings}. For a directory of settings, use import, put and cat`,
    status.usage,
  );
}

/** Returns the value of `body`, or the mistake in it. */
export async function parseBody(
  format: DocumentFormat,
  body: Uint8Array,
): Promise<object | DocumentError> {
  try {
    return await parseDocument(format, decodeDocument(body));
  } catch (error) {
    if (error instanceof DocumentError) return error;
    throw error;
  }
}

export type StoredDocument = FileContent & { readonly document: object | DocumentError };

export async function readStored(
  { connect }: CommandContext,
  { format, path }: DocumentName,
): Promise<StoredDocument | null> {
  const file = await (await connect()).get(path);
  return file && { ...file, body: file.body, document: await parseBody(format, file.body) };
}

/** Returns a document that exists and is valid. @throws CliError */
export function requireValid(
  path: string,
  stored: StoredDocument | null,
): StoredDocument & { readonly document: object } {
  if (stored === null)
    throw new CliError(
      `Error: ${path} does not exist; create it with "doozer config apply"`,
      status.not,
    );
  if (!(stored.document instanceof DocumentError)) return stored;
  throw new CliError(
    `Error: ${path} is invalid: ${stored.document.message}. Repair it with "doozer edit" or "doozer config apply"`,
  );
}

export type NextVersion = {
  readonly body: Uint8Array;
  readonly document: object;
  readonly warnings: readonly string[];
};

/** Writes what `create` makes of the stored document, and starts again if another client writes first. */
export async function updateDocument(
  context: CommandContext,
  name: DocumentName,
  create: (stored: StoredDocument | null) => NextVersion | Promise<NextVersion>,
): Promise<void> {
  const { path } = name;
  const expected = getNumberFlag(context.flags, 'if-revision');
  const isDryRun = isFlagOn(context.flags, 'dry-run');
  for (let attempt = 0; attempt < limits.documentWriteAttemptsMax; attempt++) {
    const stored = await readStored(context, name);
    const current = stored?.revision ?? 0;
    if (expected !== null && expected !== current) {
      const state = stored === null ? 'does not exist' : `was last written at revision ${current}`;
      throw new CliError(
        `Error: ${path} ${state}, but --if-revision is ${expected}; nothing was written`,
        status.mismatch,
      );
    }
    const next = await create(stored);
    const previous =
      stored === null || stored.document instanceof DocumentError ? null : stored.document;
    const differences = listDifferences(path, previous, next.document);
    const isChanged = stored === null || Buffer.compare(stored.body, next.body) !== 0;
    const revision =
      isChanged && !isDryRun ? await write(context, path, next.body, stored) : current;
    if (revision === null) continue;
    for (const warning of next.warnings) context.printNotice(`doozer: warning: ${warning}`);
    return report(context, { path, revision, differences, isChanged, isDryRun });
  }
  throw new CliError(
    `Error: other clients keep changing ${path}, so nothing was written; try again`,
    status.mismatch,
  );
}

/** Returns the new revision, or `null` if the file is no longer `stored`. */
async function write(
  { connect }: CommandContext,
  path: string,
  body: Uint8Array,
  stored: StoredDocument | null,
): Promise<number | null> {
  const terms = {
    ifRevision: stored?.revision ?? 0,
    ...(stored?.lease ? { lease: stored.lease } : {}),
  };
  return (await connect()).set(path, body, terms).catch((error: unknown) => {
    if (error instanceof ClusterError && error.code === 'ERR_REV_MISMATCH') return null;
    throw error;
  });
}

type Outcome = {
  readonly path: string;
  readonly revision: number;
  readonly differences: readonly Difference[];
  readonly isChanged: boolean;
  readonly isDryRun: boolean;
};

async function report(
  { isJson, printNotice, terminal }: CommandContext,
  { differences, isChanged, isDryRun, path, revision }: Outcome,
): Promise<void> {
  if (isJson) {
    const changes = differences.map(formatDifferenceAsJson).join(',');
    return terminal.write(
      `{"path":${JSON.stringify(path)},"revision":${revision},"written":${isChanged && !isDryRun},"changes":[${changes}]}\n`,
    );
  }
  await writeBuffered(terminal, formatDifferences(differences));
  const words = differences.map(describeDifference);
  const counts = [...new Set(words)]
    .sort()
    .map((word) => `${words.filter((one) => one === word).length} ${word}`);
  const summary = counts.join(', ') || 'no setting has changed';
  if (!isChanged) printNotice(`doozer: ${path} is unchanged`);
  else if (isDryRun) printNotice(`doozer: dry run, so nothing was written: ${summary}`);
  else printNotice(`doozer: wrote ${path} at revision ${revision}: ${summary}`);
}
