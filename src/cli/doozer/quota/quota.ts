import { formatByteSize, parseByteSize, truncateForMessage } from '../../../base/index.ts';
import { type Client, del, put, sendAlone } from '../../../client/index.ts';
import { getQuotaShare } from '../../../core/health/index.ts';
import type { Path } from '../../../core/paths/index.ts';
import {
  checkQuotaDirectory,
  formatQuotaLimits,
  type QuotaLimits,
  toQuotaFile,
} from '../../../core/tree/index.ts';
import type { QuotaEntry } from '../../../protocol/native/index.ts';
import { parsePathArgument } from '../../kit/arguments/path-argument.ts';
import { writeBuffered } from '../../kit/output/buffered-output.ts';
import { CliError, status } from '../../kit/output/cli-error.ts';
import { jsonLine } from '../../kit/output/output.ts';
import { formatTable } from '../../kit/output/table.ts';
import { DeletionGuard } from '../files/deletion-guard.ts';
import { adviseOnMissingPath } from '../files/missing-path.ts';
import type { Action, CommandContext } from '../subcommand.ts';

type Context = CommandContext<QuotaOptions>;

type QuotaOptions = {
  readonly files?: string;
  readonly bytes?: string;
  readonly remove?: boolean;
};

export const quota: Action<QuotaOptions> = async (context, [given]) => {
  const changes = parseChanges(context.options);
  if (given === undefined) {
    if (changes !== null)
      throw new CliError(
        'Error: name a directory, as in "doozer quota /shop --files 10000"',
        status.usage,
      );
    const quotas = await (await context.connect()).admin.quotas();
    if (quotas.length === 0) context.printNotice('doozer: no quotas');
    await print(context, quotas);
    return status.done;
  }
  const path = parsePathArgument(given) as Path;
  const problem = checkQuotaDirectory(path);
  if (problem !== null) throw new CliError(`Error: ${problem}`, status.usage);
  if (changes !== null)
    await new DeletionGuard(context, given).confirm(`Change the quota of all of ${path}`, false);
  const client = await context.connect();
  // The guard protects a maximum that the command keeps from another operator's change.
  const guard = changes === null ? 0 : ((await client.get(toQuotaFile(path)))?.revision ?? 0);
  const old = await findQuota(client, path);
  const wanted = { filesMax: old?.filesMax ?? null, bytesMax: old?.bytesMax ?? null, ...changes };
  const isUnlimited = wanted.filesMax === null && wanted.bytesMax === null;
  if (isUnlimited && old === undefined) {
    // A client does not see the quota of a directory that it may read only in part.
    context.printNotice(`doozer: ${path} has no quota, or you may not read all of it`);
    return status.not;
  }
  if (changes === null) await print(context, old === undefined ? [] : [old]);
  else if (isUnlimited) await remove(context, path, guard);
  else await set(context, path, wanted, guard);
  return status.done;
};

/** Returns `null` for "none". @throws CliError */
function parseMaximum(text: string, name: 'files' | 'bytes'): number | null {
  if (text === 'none') return null;
  const count = /^[0-9]+$/.test(text) ? Number(text) : null;
  const maximum = name === 'files' ? count : parseByteSize(text);
  if (Number.isSafeInteger(maximum)) return maximum;
  const wanted = name === 'files' ? 'a whole number, such as 10000' : 'a size, such as 64MiB';
  throw new CliError(
    `doozer: invalid value "${truncateForMessage(text)}" for --${name}: expected ${wanted}, or "none"`,
  );
}

/** Returns `null` if no option changes the quota. */
function parseChanges({ bytes, files, remove }: Context['options']): Partial<QuotaLimits> | null {
  if (files === undefined && bytes === undefined)
    return remove ? { filesMax: null, bytesMax: null } : null;
  if (remove)
    throw new CliError(
      'Error: --remove removes both maximums; to remove one, use "--files none" or "--bytes none"',
      status.usage,
    );
  return {
    ...(files !== undefined && { filesMax: parseMaximum(files, 'files') }),
    ...(bytes !== undefined && { bytesMax: parseMaximum(bytes, 'bytes') }),
  };
}

const findQuota = async (client: Client, path: Path): Promise<QuotaEntry | undefined> =>
  (await client.admin.quotas()).find((entry) => entry.path === path);

async function remove(context: CommandContext, path: Path, guard: number): Promise<void> {
  const client = await context.connect();
  await sendAlone(client, del(toQuotaFile(path), { unchangedSince: guard }));
  await context.print(`removed the quota of ${path}\n`, { removed: path });
}

async function set(
  context: CommandContext,
  path: Path,
  wanted: QuotaLimits,
  guard: number,
): Promise<void> {
  const client = await context.connect();
  const existing = await client.stat(path);
  if (existing?.kind === 'file')
    throw new CliError(`Error: ${path} is a file; set the quota on its directory`);
  const file = toQuotaFile(path);
  await sendAlone(client, put(file, formatQuotaLimits(wanted), { unchangedSince: guard }));
  const stored = await findQuota(client, path);
  if (stored === undefined)
    throw new CliError(
      `Error: the quota of ${path} is not in effect; check "doozer status", and set it again`,
    );
  if (existing === null)
    context.printNotice(
      `doozer: warning: ${path} does not exist yet${await adviseOnMissingPath(context, path)}`,
    );
  await print(context, [stored]);
}

async function print(context: CommandContext, quotas: readonly QuotaEntry[]): Promise<void> {
  if (quotas.length === 0) return;
  if (context.isJson) {
    const lines = quotas.map(({ path, files, filesMax, bytes, bytesMax }) =>
      jsonLine({ path, files, filesMax, bytes, bytesMax }),
    );
    await writeBuffered(context.terminal, lines);
    return;
  }
  const rows = quotas.map((entry) => [
    String(entry.files),
    String(entry.filesMax ?? '-'),
    formatByteSize(entry.bytes),
    formatByteSize(entry.bytesMax),
    `${Math.floor(100 * getQuotaShare(entry))} %`,
    entry.path,
  ]);
  const heading = ['FILES', 'MAX-FILES', 'SIZE', 'MAX-SIZE', 'USED', 'PATH'];
  await writeBuffered(context.terminal, [formatTable([heading, ...rows])]);
  for (const { path } of quotas.filter((entry) => getQuotaShare(entry) >= 1))
    context.printNotice(`doozer: warning: ${path} is full, so writes that add to it fail`);
}
