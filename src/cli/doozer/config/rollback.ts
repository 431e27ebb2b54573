// `doozer config rollback`: finds the earlier state as `doozer undo` does, and writes it as a checked change.
import { DocumentError } from '../../../core/documents/index.ts';
import {
  describeGaps,
  formatPaths,
  isOperatorWriteOfExpiringFile,
  skipReasons,
} from '../../../core/undo/index.ts';
import { directoryPrefix } from '../../../operations/files/listing.ts';
import { readHistory } from '../../../operations/history/retained-history.ts';
import { createJobWriteTest, isLockFile } from '../../../operations/undo/job-records.ts';
import { FilePlan } from '../../../operations/undo/plan.ts';
import type { Selection } from '../../../operations/undo/selection.ts';
import { CliError, status } from '../../kit/output/cli-error.ts';
import { formatDoozerCommand } from '../files/undo-advice.ts';
import type { CommandContext } from '../subcommand.ts';
import { BodyStore } from '../undo/body-store.ts';
import { rejectMassDeletion } from '../undo/checks.ts';
import { UndoCommands } from '../undo/commands.ts';
import { adviseOnJobs } from '../undo/remainder.ts';
import { parseToRequest, type UndoRequest } from '../undo/request.ts';
import { beginUndo } from '../undo/run.ts';
import { parseSelection } from '../undo/selection.ts';
import { fillPlan } from '../undo/sources.ts';
import { checkArguments } from '../undo/unmatched-arguments.ts';
import { type ConfigChange, makeChange } from './change.ts';
import { toConfigChange } from './directory.ts';
import type { ConfigContext } from './options.ts';
import { parseBody, planDocumentUpdate, requireValid } from './stored-document.ts';
import { type DocumentName, findTarget } from './target.ts';

export async function rollBack(
  context: ConfigContext,
  [given = '']: readonly string[],
): Promise<number> {
  const target = await findTarget(context, given);
  const { path } = target;
  const undo = {
    ...context,
    options: { ...context.options, etcdPrefix: [], kubernetesNamespace: [] },
  };
  const selection = parseSelection(undo, [path]);
  const to = context.options.to ?? `doozer:${(await findLastChange(context, path, selection)) - 1}`;
  const request = parseToRequest(context, selection, to);
  const options = { isOneChange: false, isOnlyDeleted: false, isForced: false };
  return makeChange(context, path, async () => {
    const plan = new FilePlan(await BodyStore.open(context.terminal), selection, options);
    try {
      const { revision } = await fillPlan(undo, request, plan);
      await checkArguments(context, request, plan);
      if (plan.gapsEndRevision > 0)
        context.printNotice(`doozer: warning: ${describeGaps(plan.gapsEndRevision)}`);
      rejectSkippedSettings(plan);
      if (context.options.to === undefined && plan.changes.length === 0)
        throw new CliError(
          `Error: the last write of ${path} left it as it was, so nothing was rolled back; name a version from "doozer history" with --to`,
          status.not,
        );
      if (target.format === null) await checkDirectoryPlan(context, given, request, plan);
      reportSkipped(context, request, revision, plan);
      await beginUndo(undo, request, revision, plan);
      const change = await (target.format === null
        ? planDirectory(context, path, plan)
        : planDocument(context, target, plan, revision));
      return { ...change, isEarlierState: true };
    } finally {
      await plan.bodies.close();
    }
  });
}

/** Only expired files may stay, and those of jobs and locks, which are not settings. @throws CliError */
function rejectSkippedSettings({ skipped }: FilePlan): void {
  for (const { file, reason } of skipped) {
    const isLock = (reason === 'leased' || reason === 'program') && isLockFile(file);
    if (reason === 'job' || reason === 'expired' || isLock) continue;
    throw new CliError(
      `Error: cannot roll back ${file.path}: it ${skipReasons[reason]}; nothing was written`,
    );
  }
}

function reportSkipped(
  context: CommandContext,
  request: UndoRequest,
  revision: number,
  plan: FilePlan,
): void {
  const expired = plan.listSkipped('expired').map(({ path }) => path);
  if (expired.length > 0)
    context.printNotice(
      `doozer: skipping the files that would have expired by now: ${formatPaths(expired)}`,
    );
  const paths = plan.skipped
    .filter(({ reason }) => reason !== 'expired')
    .map(({ file }) => file.path);
  if (paths.length > 0)
    context.printNotice(`doozer: skipping the files of jobs and locks: ${formatPaths(paths)}`);
  const jobs = plan.listKeptJobs();
  if (jobs.length === 0) return;
  // The doubts that a rollback lifts are not those of the undo.
  const undo = { ...context, options: { etcdPrefix: [], kubernetesNamespace: [] } };
  context.printNotice(`doozer: ${adviseOnJobs(new UndoCommands(undo, request, revision), jobs)}`);
}

/** Returns the first revision of the last command or request that changed `path`, other than a job's. @throws CliError */
async function findLastChange(
  { connect }: CommandContext,
  path: string,
  selection: Selection,
): Promise<number> {
  const client = await connect();
  const stored = await client.stat(path);
  // A file knows its revision even if only the backup has its previous version.
  if (stored?.kind === 'file') return stored.revision;
  const history = await readHistory(client, `${path}**`, null, false, { allowsGaps: true });
  let last: { readonly id: string | number; readonly revision: number } | null = null;
  const isJobWrite = createJobWriteTest(client, selection);
  for await (const record of history.changes) {
    const { isLeased, path: own, previous, revision, source } = record;
    if ((isLeased || previous?.isLeased) && !isOperatorWriteOfExpiringFile(record)) continue;
    if (!`${own}/`.startsWith(directoryPrefix(path))) continue;
    if (await isJobWrite(record)) continue;
    const first = source?.firstRevision ?? revision;
    const id = typeof source?.tag === 'string' ? source.tag : first;
    if (last === null || last.id !== id) last = { id, revision: first };
  }
  if (last !== null) return last.revision;
  throw new CliError(
    `Error: the history has no change of ${path}, so nothing was written; check the path, or name an earlier time with --to`,
    status.not,
  );
}

/** Unlike `undo`, a rollback asks nothing, and no program may be there to reject a mistake. @throws CliError */
async function checkDirectoryPlan(
  context: CommandContext,
  given: string,
  request: UndoRequest,
  plan: FilePlan,
): Promise<void> {
  if (given.endsWith('/') && plan.changes.some(({ current }) => current !== null))
    throw new CliError(
      `Error: "${given}" ends in an empty name, as when a variable is not set; nothing was written. Name one configuration, without the slash`,
    );
  await rejectMassDeletion(context, request, plan);
}

async function planDocument(
  context: ConfigContext,
  name: DocumentName,
  { bodies, changes }: FilePlan,
  revision: number,
): Promise<ConfigChange> {
  const { format, path } = name;
  const fail = (problem: string): never => {
    throw new CliError(
      `Error: ${path} ${problem} at revision ${revision}, so nothing was written; choose another from "doozer history"`,
      status.not,
    );
  };
  if (changes.length === 0)
    return planDocumentUpdate(context, name, (stored) => ({
      ...requireValid(path, stored),
      warnings: [],
    }));
  const file = changes.find((change) => change.path === path);
  const past =
    file?.past ?? fail(file?.hasPastExpired ? 'had an expiry that has passed' : 'did not exist');
  // The write of a document keeps the expiry that it has now.
  if (past.expiry && past.expiry !== file?.current?.expiry)
    throw new CliError(
      `Error: ${path} had another expiry at revision ${revision}, so nothing was written; to restore both, run: ${formatDoozerCommand(context, 'undo', path, '--to', `doozer:${revision}`)}`,
      status.not,
    );
  const body = await bodies.read(past.body);
  const document = await parseBody(format, body);
  if (document instanceof DocumentError) fail(`was invalid (${document.message})`);
  return planDocumentUpdate(context, name, () => ({ body, document, warnings: [] }));
}

async function planDirectory(
  context: ConfigContext,
  directory: string,
  plan: FilePlan,
): Promise<ConfigChange> {
  const changes = [];
  for (const { file } of plan.listSteps()) {
    const { current, past, path } = file;
    const previousBody = current && (await plan.bodies.read(current.body));
    changes.push({
      path,
      body: past && (await plan.bodies.read(past.body)),
      existingRevision: current?.revision ?? 0,
      previousBody,
      lease: past?.expiry ?? 0,
    });
  }
  return toConfigChange(context, directory, changes);
}
