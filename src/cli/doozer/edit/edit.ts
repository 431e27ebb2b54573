import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import {
  ClusterError,
  decodeExactUtf8,
  formatShellCommand,
  getErrorCode,
  isExpiry,
} from '../../../base/index.ts';
import { readEnvVariable } from '../../../client/discovery/index.ts';
import type { FileContent } from '../../../client/index.ts';
import { compareDocuments, formatDifferences } from '../../../core/documents/index.ts';
import { valueBytesMaxAt } from '../../../core/paths/index.ts';
import { listTemporaryDirectories } from '../../../io/directories/index.ts';
import { parseTtl } from '../../kit/arguments/durations.ts';
import { parseFileArgument } from '../../kit/arguments/path-argument.ts';
import { CliError, status } from '../../kit/output/cli-error.ts';
import { checkWithPrograms } from '../files/check-programs.ts';
import { readLocalFile } from '../files/input.ts';
import { warnIfEtcdKey } from '../files/missing-path.ts';
import type { Action, CommandContext } from '../subcommand.ts';

export const edit: Action = async (context, [given = '']) => {
  const { printNotice, terminal } = context;
  const path = parseFileArgument(given);
  const editor =
    readEnvVariable(terminal.env, 'VISUAL') ??
    readEnvVariable(terminal.env, 'EDITOR') ??
    (terminal.prompt && 'vi');
  if (editor === undefined)
    throw new CliError(
      'Error: there is no terminal for an editor; set EDITOR, or use "doozer put"',
    );
  const file = await (await context.connect()).get(path);
  if (file === null) await warnIfEtcdKey(context, path);
  const original = file?.body ?? new Uint8Array(0);
  if (original.includes(0) || decodeExactUtf8(original) === null) {
    throw new CliError(
      `Error: ${path} is not UTF-8 text; use "doozer cat" and "doozer put" to change it`,
    );
  }
  // Only this user can read the directory. The name's ending selects the editor's syntax.
  const directory = await createDraftDirectory();
  const draftPath = join(
    directory,
    `edit-${path
      .slice(path.lastIndexOf('/') + 1)
      .slice(-100)
      .replaceAll(':', '_')}`,
  );
  await writeFile(draftPath, original, { mode: 0o600 });
  const exit = await terminal.runEditor(editor, draftPath);
  const body = removeAddedNewline(original, await readLocalFile(draftPath, valueBytesMaxAt(path)));
  const isChanged = Buffer.compare(body, original) !== 0;
  if (isChanged && exit === 0) {
    // The draft must be exactly what "put @FILE" should write if this write fails.
    await writeFile(draftPath, body);
    await save(context, { path, body, original: file, draftPath });
  }
  if (!isChanged || exit === 0) await rm(directory, { recursive: true, force: true });
  if (exit !== 0) {
    const kept = isChanged ? `; your text is in ${draftPath}` : '';
    throw new CliError(
      `Error: the editor "${editor}" exited with status ${exit}, so nothing was written${kept}`,
    );
  }
  if (!isChanged) printNotice(`doozer: ${path} is unchanged`);
};

function removeAddedNewline(original: Uint8Array, edited: Uint8Array): Uint8Array {
  const [lineFeed, carriageReturn] = [0x0a, 0x0d];
  if (original.length === 0 || original.at(-1) === lineFeed || edited.at(-1) !== lineFeed)
    return edited;
  return edited.subarray(
    0,
    edited.at(-2) === carriageReturn && original.at(-1) !== carriageReturn ? -2 : -1,
  );
}

type EditedFile = {
  readonly path: string;
  readonly body: Uint8Array;
  /** The file as it was when the editor started. */
  readonly original: FileContent | null;
  readonly draftPath: string;
};

async function save(
  context: CommandContext,
  { body, draftPath, original, path }: EditedFile,
): Promise<void> {
  const { connect, printNotice, print } = context;
  const client = await connect();
  const terms = {
    ifRevision: original?.revision ?? 0,
    ...(original?.lease ? { lease: original.lease } : {}),
  };
  const putCommand = formatShellCommand(['doozer', 'put', path, `@${draftPath}`]);
  const keptLease = original?.lease ? ` --lease ${original.lease}` : '';
  const keptTerms = `--if-revision ${terms.ifRevision}${keptLease}`;
  await checkWithPrograms(context, [{ path }], () => body, {
    remedy: `run: ${putCommand} ${keptTerms} --force`,
  });
  const fail = (error: unknown, options: string): never => {
    const kept = `your text is in ${draftPath}; to write it anyway, run: ${putCommand}${options}`;
    if (error instanceof ClusterError && error.code === 'ERR_REV_MISMATCH') {
      const line = `Error: another client changed ${path} while you were editing it, so nothing was written; ${kept}`;
      throw new CliError(line, status.mismatch);
    }
    printNotice(`doozer: ${kept}`);
    throw error;
  };
  const revision = await client.set(path, body, terms).catch(async (error: unknown) => {
    const isRefused = ['ERR_REV_MISMATCH', 'ERR_NO_LEASE'].includes(getErrorCode(error) ?? '');
    if (!isRefused || !isExpiry(original?.lease ?? 0)) return fail(error, keptLease);
    const current = await client.stat(path).catch((failure: unknown) => fail(failure, keptLease));
    if (current !== null)
      return fail(
        error,
        current.kind === 'file' && current.lease ? ` --lease ${current.lease}` : '',
      );
    const gone = `${path} has expired or was deleted while you were editing it`;
    const life = await askForLife(context, gone);
    if (life === null)
      throw new CliError(
        `Error: ${gone}, so nothing was written; your text is in ${draftPath}; to create it again, choose a TTL and run: ${putCommand} --if-absent --ttl DURATION`,
        status.mismatch,
      );
    const ttlOption = life.ttlMs === undefined ? '' : ` --ttl ${life.ttlMs}ms`;
    return client
      .set(path, body, { ifAbsent: true, ...life })
      .catch((failure: unknown) => fail(failure, ttlOption));
  });
  const differences = await compareDocuments(path, original?.body ?? null, body);
  for (const line of formatDifferences(differences ?? [])) printNotice(line);
  await print(`${revision}\n`, { path, revision });
}

/** Returns `null` if the user cancels, or there is no terminal. */
async function askForLife(
  { printNotice, terminal: { prompt } }: CommandContext,
  reason: string,
): Promise<{ readonly ttlMs?: number } | null> {
  if (prompt === undefined) return null;
  printNotice(`doozer: ${reason}`);
  for (;;) {
    const answer = (
      await prompt('To create it again, enter a TTL such as 1h, or "permanent". [cancel] ')
    ).trim();
    if (/^(|n|no|cancel)$/i.test(answer)) return null;
    if (answer === 'permanent') return {};
    try {
      return { ttlMs: parseTtl(answer, 'the TTL') };
    } catch (error) {
      if (!(error instanceof CliError)) throw error;
      printNotice(error.message);
    }
  }
}

async function createDraftDirectory(): Promise<string> {
  const reasons: string[] = [];
  for (const parent of listTemporaryDirectories(tmpdir())) {
    try {
      return await mkdtemp(join(parent, 'doozer-edit-'));
    } catch (error) {
      reasons.push(`${parent}: ${getErrorCode(error)}`);
    }
  }
  throw new CliError(
    `Error: cannot create a file for the editor (${reasons.join(', ')}); set TMPDIR to a writable directory, or use "doozer cat" and "doozer put"`,
  );
}
