import { decodeUtf8, formatCount } from '../../../base/index.ts';
import { etcdPathToKey } from '../../../core/paths/index.ts';
import type { LostValue } from '../../../protocol/native/index.ts';
import { askYesOrNo } from '../../kit/ask.ts';
import { CliError, status } from '../../kit/output/cli-error.ts';
import type { Action, CommandContext } from '../subcommand.ts';
import { dropLosses } from './drop.ts';
import { findLosses, type Losses } from './search.ts';

type Context = CommandContext<LostKeysOptions>;

type LostKeysOptions = { readonly drop?: boolean; readonly yes?: boolean };

export const lostKeys: Action<LostKeysOptions> = async (context) => {
  if (!context.options.drop && (context.lifts('unsearched-copies') || context.lifts('drop-keys')))
    throw new CliError('Error: --yes and --force have no effect without --drop');
  const losses = await findLosses(context, 'all');
  const { values, doubts } = losses;
  for (const value of values) await printValue(context, value);
  for (const doubt of doubts) context.printNotice(`doozer: ${doubt}`);
  if (values.length === 0) return reportNoLoss(context, losses);
  if (context.options.drop) return drop(context, losses);
  const restores = losses.replicas.length > 0 ? ', which first restores what a replica has' : '';
  const advice = losses.isOutdated
    ? 'check "doozer status", and run this command again'
    : `write the keys again if you can, then run "doozer lost-keys --drop"${restores}`;
  context.printNotice(
    `doozer: the members found no copy of ${formatCount(values.length, 'value')}; ${advice}`,
  );
  return status.not;
};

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
  if (losses.doubts.length > 0 && !context.lifts('unsearched-copies'))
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

async function confirm(
  { options, terminal }: Context,
  { replicas, values }: Losses,
): Promise<void> {
  if (options.yes) return;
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
