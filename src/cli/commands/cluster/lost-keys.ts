import { decodeUtf8, formatCount } from '../../../base/index.ts';
import { etcdPathToKey } from '../../../core/paths/index.ts';
import type { LostValue } from '../../../protocol/native/index.ts';
import type { Flag } from '../../arguments/flags.ts';
import { forceFlag } from '../../arguments/shared-flags.ts';
import { askYesOrNo } from '../../ask.ts';
import { dropLosses } from '../../lost-keys/drop.ts';
import { findLosses, type Losses } from '../../lost-keys/search.ts';
import { CliError, status } from '../../output/cli-error.ts';
import { type CommandContext, defineCommand } from '../../subcommand.ts';

const flagTable = [
  { name: 'drop', valuePlaceholder: null, description: 'delete the keys after listing them' },
  {
    name: 'yes',
    aliases: ['y'],
    valuePlaceholder: null,
    description: 'do not ask for confirmation',
  },
  {
    ...forceFlag,
    description: 'drop the keys even if an unreachable node or backup may have them',
  },
] as const satisfies Flag[];

type Context = CommandContext<typeof flagTable>;

export const lostKeys = defineCommand({
  name: 'lost-keys',
  outlivesReader: () => true,
  argumentNames: [],
  flags: flagTable,
  summary: 'list or drop the keys whose values are damaged beyond repair',
  help: `Makes every member verify its values and repair them from the other members, its log and the backup. Then lists the
values of which no copy was found. Needs the read-write secret.

  doozer lost-keys           lists them
  doozer lost-keys --drop    gives them up, and waits until the members are healthy

--drop writes a key again if a replica still has its value, and deletes it otherwise. It keeps a key that was written in
the meantime. If etcd keys are affected, it also compacts the etcd history up to their deletion, so that etcd clients
reload. It is safe to repeat.

Without --drop, the exit status is 1 if values are lost, and otherwise 2 if a member could not be checked or repaired.
With --json, each line is {"path", "etcdKey", "replacedAt"}, where "replacedAt" is the etcd revision that replaced an old
version. --drop ends with {"deleted", "restored", "compactedAt"}.`,
  run: async (context) => {
    if (!context.flags.drop && (context.isForced || context.flags.yes))
      throw new CliError('Error: --yes and --force have no effect without --drop');
    const losses = await findLosses(context, 'all');
    const { values, doubts } = losses;
    for (const value of values) await printValue(context, value);
    for (const doubt of doubts) context.printNotice(`doozer: ${doubt}`);
    if (values.length === 0) return reportNoLoss(context, losses);
    if (context.flags.drop) return drop(context, losses);
    const restores = losses.replicas.length > 0 ? ', which first restores what a replica has' : '';
    const advice = losses.isOutdated
      ? 'check "doozer status", and run this command again'
      : `write the keys again if you can, then run "doozer lost-keys --drop"${restores}`;
    context.printNotice(
      `doozer: the members found no copy of ${formatCount(values.length, 'value')}; ${advice}`,
    );
    return status.not;
  },
});

function printValue({ print }: CommandContext, { path, replacedAt }: LostValue): Promise<void> {
  const key = etcdPathToKey(path);
  const etcdKey = key === null ? null : decodeUtf8(Buffer.from(key, 'latin1'));
  const columns = [
    path,
    ...(etcdKey === null ? [] : [`etcd key ${JSON.stringify(etcdKey)}`]),
    ...(replacedAt === null ? [] : [`old version, replaced at etcd revision ${replacedAt}`]),
  ];
  return print(`${columns.join('\t')}\n`, { path, etcdKey, replacedAt });
}

function reportNoLoss({ printNotice }: CommandContext, { damagedMembers, doubts }: Losses): number {
  const repairs =
    damagedMembers.length === 0 ? '' : `; a repair is in progress on ${damagedMembers.join(', ')}`;
  printNotice(`doozer: no lost keys were found${repairs}`);
  return doubts.length === 0 ? status.done : status.failed;
}

async function drop(context: Context, losses: Losses): Promise<number> {
  if (losses.blocksLog)
    throw new CliError(
      'Error: the leader cannot apply its log without a lost value; nothing was deleted; follow the advice of "doozer status"',
    );
  if (losses.doubts.length > 0 && !context.isForced)
    throw new CliError(
      'Error: copies may still exist; nothing was deleted; resolve the causes above, or add --force',
    );
  await confirm(context, losses);
  const result = await dropLosses(context, losses);
  const parts = [
    `deleted ${formatCount(result.deleted, 'key')}`,
    ...(result.restored > 0 ? [`restored ${result.restored} from replicas`] : []),
    ...(result.compactedAt === null
      ? []
      : [`compacted the etcd history at revision ${result.compactedAt}`]),
  ];
  await context.print(`${parts.join(', ')}\n`, result);
  return status.done;
}

async function confirm({ flags, terminal }: Context, { replicas, values }: Losses): Promise<void> {
  if (flags.yes) return;
  if (terminal.prompt === undefined)
    throw new CliError(
      'Error: there is no terminal to confirm this; nothing was deleted; add --yes',
    );
  const keys = formatCount(values.filter(({ replacedAt }) => replacedAt === null).length, 'key');
  const compacts = values.some(({ path }) => etcdPathToKey(path) !== null);
  const question = `Permanently delete ${keys}${replicas.length > 0 ? ' (except any that a replica has)' : ''}${compacts ? ' and compact the etcd history' : ''}?`;
  if (!(await askYesOrNo(terminal.prompt, question)))
    throw new CliError('doozer: nothing was deleted');
}
