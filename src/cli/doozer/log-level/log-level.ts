import { ClusterError, type LogLevel, logLevels, parseLogLevel } from '../../../base/index.ts';
import type { Client } from '../../../client/index.ts';
import { CliError, status } from '../../kit/output/cli-error.ts';
import { errorText } from '../../kit/output/errors.ts';
import { findMember, type Member } from '../members/changes.ts';
import { surveyMembers, withNodeClient } from '../status/survey.ts';
import type { Action, CommandContext } from '../subcommand.ts';

export const logLevel: Action = async (context, [text = null, nodeArgument = null]) => {
  const level = text === null ? null : parseLevelArgument(text);
  if (nodeArgument === null) {
    const client = await context.connect();
    const { nodeId, address } = await client.admin.status();
    await show(context, { id: nodeId, address }, await client.admin.logLevel(level));
    return status.done;
  }
  const { freshestHealth: view } = await surveyMembers(context);
  const targets = nodeArgument === 'all' ? view.members : [findMember(nodeArgument, view)];
  let worst: number = status.done;
  for (const target of targets) {
    if (!(await setLevelAt(context, target, level))) worst = status.failed;
  }
  return worst;
};

function parseLevelArgument(text: string): LogLevel {
  const level = parseLogLevel(text);
  if (level !== null) return level;
  throw new CliError(`Error: invalid log level "${text}": expected one of ${logLevels.join(', ')}`);
}

async function setLevelAt(
  context: CommandContext,
  target: Pick<Member, 'id' | 'address'>,
  level: LogLevel | null,
): Promise<boolean> {
  const work = (client: Client) => client.admin.logLevel(level);
  try {
    await show(context, target, await withNodeClient(context, target.address, work));
    return true;
  } catch (error) {
    if (!(error instanceof ClusterError)) throw error;
    context.printNotice(
      `${target.id} ${target.address} ${errorText(error, context.terminal.showProgressLine !== undefined)}`,
    );
    return false;
  }
}

const show = (
  context: CommandContext,
  { id, address }: Pick<Member, 'id' | 'address'>,
  level: LogLevel,
): Promise<void> => context.print(`${id}  ${address}  ${level}\n`, { node: id, address, level });
