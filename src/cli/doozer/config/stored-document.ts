// Reads a document from the cluster, and writes its next version with a guard on the revision.
import { getErrorCode, isExpiry } from '../../../base/index.ts';
import type { FileContent } from '../../../client/index.ts';
import {
  DocumentError,
  type DocumentFormat,
  decodeDocument,
  listDifferences,
  parseDocument,
} from '../../../core/documents/index.ts';
import { CliError, status } from '../../kit/output/cli-error.ts';
import type { CommandContext } from '../subcommand.ts';
import { type ConfigChange, makeChange } from './change.ts';
import type { ConfigContext } from './options.ts';
import type { DocumentName } from './target.ts';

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

export type StoredDocument = Pick<FileContent, 'body' | 'revision' | 'created' | 'lease' | 'by'> & {
  readonly document: object | DocumentError;
};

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

export type NextVersion = Pick<ConfigChange, 'doubts' | 'warnings'> & {
  readonly body: Uint8Array;
  readonly document: object;
};

type CreateVersion = (stored: StoredDocument | null) => NextVersion | Promise<NextVersion>;

/** Writes what `create` makes of the stored document. Returns the exit status. */
export function updateDocument(
  context: ConfigContext,
  name: DocumentName,
  create: CreateVersion,
): Promise<number> {
  let wasTemporary = false;
  const createUnlessExpired: CreateVersion = (stored) => {
    if (stored === null && wasTemporary)
      throw new CliError(
        `Error: ${name.path} had a TTL or a lease and no longer exists, so nothing was written; "doozer config apply" would now create a permanent document`,
        status.not,
      );
    wasTemporary = stored !== null && stored.lease !== 0;
    return create(stored);
  };
  return makeChange(context, name.path, () =>
    planDocumentUpdate(context, name, createUnlessExpired),
  );
}

export async function planDocumentUpdate(
  context: ConfigContext,
  name: DocumentName,
  create: CreateVersion,
): Promise<ConfigChange> {
  const { path } = name;
  const expected = context.options.ifRevision;
  const stored = await readStored(context, name);
  const revision = stored?.revision ?? 0;
  if (expected !== undefined && expected !== revision) {
    const state = stored === null ? 'does not exist' : `was last written at revision ${revision}`;
    throw new CliError(
      `Error: ${path} ${state}, but --if-revision is ${expected}; nothing was written`,
      status.mismatch,
    );
  }
  const { body, document, doubts, warnings } = await create(stored);
  const previous =
    stored === null || stored.document instanceof DocumentError ? null : stored.document;
  const isSame = stored !== null && Buffer.compare(stored.body, body) === 0;
  return {
    files: [{ path, body }],
    revision,
    differences: listDifferences(path, previous, document),
    warnings,
    doubts,
    write: isSame
      ? null
      : async (offer) => {
          const client = await context.connect();
          const options = { ...offer, ifRevision: revision };
          try {
            return (await client.applyConfig(path, body, options)).revision;
          } catch (error) {
            const isRefused = ['ERR_REV_MISMATCH', 'ERR_NO_LEASE'].includes(
              getErrorCode(error) ?? '',
            );
            if (!isRefused || !isExpiry(stored?.lease ?? 0) || (await client.stat(path)))
              throw error;
            // Another attempt would create the document again, as a permanent one.
            throw new CliError(
              `Error: ${path} has expired or was deleted during the change, so nothing was written`,
              status.mismatch,
            );
          }
        },
  };
}
