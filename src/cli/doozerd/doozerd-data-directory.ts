// `doozerd check` and `doozerd new-epoch`, which operate on the data directory of a stopped node.
import {
  anyIndex,
  ClusterError,
  formatByteSize,
  formatEpoch,
  formatShellCommand,
} from '../../base/index.ts';
import type { DataDirReport, EpochPlan, MemberProbe } from '../../server/daemon/index.ts';
import { CliError } from '../kit/output/cli-error.ts';
import { describeSpacesOnHold } from '../kit/output/keys-on-hold.ts';
import { withProgress } from '../kit/output/progress.ts';
import type { Terminal } from '../kit/terminal.ts';
import { describeLostValue } from '../node-settings/lost-values.ts';
import { type Settings, settingValue } from '../node-settings/setting.ts';
import {
  commandUsageError,
  type DoozerdAction,
  type DoozerdContext,
  formatRepetition,
  loadCommandSettings,
  probeCredentials,
  recoverySettings,
} from './command.ts';

/**
 * The exit statuses of `doozerd check`. A node can start on a damaged directory, but not on an
 * unusable one.
 */
export const checkStatus = { sound: 0, damaged: 1, unusable: 2 } as const;

type NewEpochOptions = {
  readonly yes?: boolean;
  readonly force?: boolean;
  readonly afterEpoch?: string;
  readonly copy?: boolean;
};

export const runCheck: DoozerdAction<{ readonly json?: boolean }> = (context) =>
  withDataDirectory(context, [], (directory) =>
    check(directory, context.options.json === true, context.terminal),
  );

export const runNewEpoch: DoozerdAction<NewEpochOptions> = (context) =>
  withDataDirectory(context, recoverySettings, async (directory, settings) => {
    await startNewEpoch(context, directory, settings);
    return 0;
  });

async function withDataDirectory(
  context: DoozerdContext,
  settingNames: readonly string[],
  work: (directory: string, settings: Settings) => Promise<number>,
): Promise<number> {
  const { dataDirectory, settings } = await loadCommandSettings(context, settingNames).catch(
    (error: unknown) => {
      // Status 1 would mean that the directory is damaged.
      throw error instanceof CliError ? new CliError(error.message, checkStatus.unusable) : error;
    },
  );
  try {
    return await work(dataDirectory, settings);
  } catch (error) {
    if (!(error instanceof ClusterError)) throw error;
    const what = error.code === 'ERR_LOCKED' ? `a node is running on "${dataDirectory}": ` : '';
    context.terminal.printError(`doozerd: ${what}${error.message}`);
    return checkStatus.unusable;
  }
}

async function check(directory: string, isJson: boolean, terminal: Terminal): Promise<number> {
  const { checkDataDirectory } = await import('../../server/daemon/index.ts');
  let bytes = 0;
  const report = await withProgress(terminal, (show) =>
    checkDataDirectory(directory, (more) => {
      bytes += more;
      show(() => `${formatByteSize(bytes)} read`);
    }),
  );
  await terminal.write(isJson ? `${JSON.stringify(report, null, 2)}\n` : formatReport(report));
  return checkStatus[report.verdict];
}

async function startNewEpoch(
  context: DoozerdContext<NewEpochOptions>,
  dataDirectory: string,
  settings: Settings,
): Promise<void> {
  const { command, given, options, terminal } = context;
  const [url, keyFile] = [settingValue(settings, 'backup'), settingValue(settings, 'backup-key')];
  const {
    afterEpoch = null,
    copy: isCopy = false,
    force: isForced,
    yes: isConfirmed = false,
  } = options;
  if (isCopy && isForced)
    throw commandUsageError(command, '--force is for the real cluster, and --copy for a copy');
  if (afterEpoch !== null && !isForced)
    throw commandUsageError(command, '--after-epoch needs --force');
  if (afterEpoch !== null && !/^\d+$/.test(afterEpoch))
    throw commandUsageError(command, `--after-epoch needs a number, not "${afterEpoch}"`);
  if (url === null && (isForced || (keyFile !== null && !isCopy))) {
    const option = isForced ? '--force' : '--backup-key';
    throw new CliError(`doozerd: ${option} needs --backup`, checkStatus.unusable);
  }
  const { newEpoch } = await import('../../server/daemon/index.ts');
  const { plan, otherMembers } = await newEpoch(dataDirectory, {
    isConfirmed,
    afterEpoch: Number(afterEpoch ?? 0),
    ...((isCopy || isForced) && { mode: isCopy ? 'copy' : 'forced' }),
    remedy: `run \`${formatRepetition(context)}\``,
    ...(await probeCredentials(settings, terminal)),
    backup:
      url === null ? null : { url, keyFile, keyText: settingValue(settings, 'backup-secret') },
  });
  const repeated = given.flatMap(([name, value]) =>
    ['yes', 'help', 'data-dir', 'copy', 'force'].includes(name) ? [] : [`--${name}`, value],
  );
  const modes = isCopy ? ['--copy'] : isForced ? ['--force'] : [];
  const words = ['doozerd', 'new-epoch', '--yes', ...modes, ...repeated, dataDirectory];
  const isRefused =
    !isForced && otherMembers.some(({ responderDescription }) => responderDescription !== null);
  const last = isConfirmed
    ? describeNextStep(plan, isCopy)
    : `no epoch was started; ${isRefused ? 'stop the members that respond, then ' : ''}run "${formatShellCommand(words)}" to start it, which cannot be undone`;
  const lines = planLines(plan, otherMembers);
  if (isForced)
    lines.push([
      'backup',
      'FORCED: any other cluster that uses it is superseded, and writes that this node lacks are left behind',
    ]);
  else if (plan.successor !== null)
    lines.push([
      'backup',
      `WARNING: it continues in epoch ${formatEpoch(plan.successor)}, whose writes are left behind`,
    ]);
  if (url === null && !isCopy && !plan.hasAllAcknowledgedWrites)
    lines.push(['backup', describeUncheckedBackup(plan, isConfirmed)]);
  await terminal.write(formatLines([...lines, ['', last]]));
}

function describeNextStep({ isReplica }: EpochPlan, isCopy: boolean): string {
  const start = isReplica ? 'without --replica and --join' : isCopy ? '' : 'as before';
  const own = isCopy
    ? "with its own --backup or none, and without the original's addresses in --seed or --join"
    : '';
  return `this node is now the only voter; start it ${[start, own].filter(Boolean).join(', ')}, and the others with empty data directories and --seed or --join; move their old directories aside, and keep them`;
}

type ReportLine = readonly [kind: string, text: string];

function planLines(plan: EpochPlan, others: readonly MemberProbe[]): ReportLine[] {
  const { nodeId, clusterName, from, to } = plan;
  const result =
    to.clusterId === from.clusterId
      ? `epoch ${formatEpoch(to)}`
      : `an independent cluster, ${to.clusterId}`;
  const voters = `${plan.voters.length} at the end of the log: ${plan.voters.join(', ')}`;
  return [
    [
      'node',
      `${nodeId} of cluster "${clusterName}" (${from.clusterId}, epoch ${formatEpoch(from)})`,
    ],
    ['log', `through ${formatPosition(getLogEnd(plan))}, revision ${plan.revisionBefore}`],
    ['voters', voters],
    ['holds', describeRetainedWrites(plan)],
    ...plan.lostValues.map((lost): ReportLine => ['lost', describeLostValue(lost)]),
    ...others.map(
      ({ nodeId: id, address, responderDescription }): ReportLine => [
        'other',
        `${id} at ${address}: ${responderDescription === null ? 'does not answer' : `ANSWERS: ${responderDescription}`}`,
      ],
    ),
    ['becomes', `${result}, revision ${plan.revisionAfter}, one voter`],
    ...describeSpacesOnHold(plan.spacesOnHold).map((text): ReportLine => ['keys', text]),
  ];
}

const revertWarning =
  'WARNING: a member has shown that this directory is reverted, or has run in a copy of the cluster; whatever its term, prefer the directory of another member, also of a spare';

function describeRetainedWrites({
  hasAllAcknowledgedWrites,
  lostValues,
  hasLostFiles,
  isReverted,
  lostThrough,
}: EpochPlan): string {
  if (isReverted) return revertWarning;
  if (hasLostFiles)
    return 'the log shown above; files of this node were lost, and with them any later writes';
  if (hasAllAcknowledgedWrites)
    return `all acknowledged writes${lostValues.length > 0 ? ' except as listed below' : ''}, because every majority included this node, unless this directory is reverted`;
  return lostThrough === null || lostThrough.index === anyIndex
    ? 'the log shown above; an unknown number of writes that other nodes acknowledged without this one will be lost'
    : `the log shown above; this node once had entries up to ${formatPosition(lostThrough)}, which are lost`;
}

/** Only a warning, because the store may be lost too. */
function describeUncheckedBackup({ revisionBefore }: EpochPlan, isConfirmed: boolean): string {
  const remedy = isConfirmed
    ? `before you start this node, run "doozer backup get STORE /ctl/name", and restore the backup instead if that reports a revision above ${revisionBefore}`
    : "add the node's --config FILE, or --backup STORE";
  return `NOT CHECKED: if the cluster has a backup, it may contain writes that this node lacks; ${remedy}`;
}

const getLogEnd = ({ lastIndex: index, lastTerm: term }: EpochPlan) => ({ index, term });

const formatLines = (lines: readonly ReportLine[]): string =>
  lines.map(([kind, text]) => `${kind.padEnd(9)} ${text}\n`).join('');

const verdicts = {
  sound: 'sound',
  damaged: 'damaged, but a node can start on it',
  unusable: 'unusable for a node with this id',
} as const;

/** Formats the report with one labelled line per item. */
function formatReport(report: DataDirReport): string {
  const { nodeId, clusterName, lineage, vows, last, rejoin } = report;
  const lines: ReportLine[] = [['folder', `${report.folder}: ${verdicts[report.verdict]}`]];
  if (nodeId !== null) {
    const cluster =
      lineage === null ? 'not known yet' : `${lineage.clusterId}, epoch ${formatEpoch(lineage)}`;
    lines.push(['node', `${nodeId} of cluster "${clusterName}" (${cluster})`]);
  }
  if (vows !== null) {
    const { term, votedFor, boot, suspect } = vows;
    lines.push([
      'state',
      `term ${term}, vote ${votedFor ?? 'none'}, boot ${boot}${describeSuspect(suspect)}`,
    ]);
  }
  if (last !== null) lines.push(['log', `through ${formatPosition(last)}`]);
  if (report.isOutdated) lines.push(['', revertWarning]);
  for (const { path, bytes, from, to } of report.segments) {
    const range =
      from === null ? 'cannot be read' : `entries ${from.index + 1} to ${to?.index ?? '?'}`;
    lines.push(['segment', `${path}, ${bytes} bytes, ${range}`]);
  }
  for (const snapshot of report.snapshots) {
    const { path, bytes, vouched } = snapshot;
    const confirmation = vouched
      ? 'confirmed by the log'
      : 'not used until the log is restarted from it';
    lines.push([
      'snapshot',
      `${path}, ${bytes} bytes, ${formatPosition(snapshot)}, ${confirmation}`,
    ]);
  }
  if (rejoin !== null) {
    const { clusterName: name, addresses } = rejoin;
    const to = `will rejoin cluster "${name}" as ${rejoin.nodeId} through ${addresses.join(', ')}`;
    lines.push(['rejoin', to]);
  }
  for (const path of [...report.aside, ...report.damagedCopies]) lines.push(['kept', path]);
  for (const { file, offset, expected, found, means } of report.problems) {
    lines.push(['problem', `${file} at byte ${offset}: expected ${expected}, found ${found}`]);
    lines.push(['', means]);
  }
  if (report.remedy !== null) lines.push(['remedy', report.remedy]);
  return formatLines(lines);
}

function describeSuspect(suspect: DataDirReport['last']): string {
  if (suspect === null) return '';
  return suspect.index === anyIndex
    ? `, may lack entries up to term ${suspect.term} because a data directory was reverted or copied`
    : `, suspect up to ${formatPosition(suspect)}`;
}

const formatPosition = ({
  index,
  term,
}: {
  readonly index: number;
  readonly term: number;
}): string => `index ${index} of term ${term}`;
