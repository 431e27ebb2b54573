import {
  hasRejection,
  isUnanimous,
  suggestFollowedPath,
  toStatusQuery,
} from '../../../operations/config/programs.ts';
import { directoryPrefix } from '../../../operations/files/listing.ts';
import {
  type ConfigProgram,
  describeUnread,
  listProblems,
} from '../../../protocol/native/index.ts';
import { parsePathArgument } from '../../kit/arguments/path-argument.ts';
import { status } from '../../kit/output/cli-error.ts';
import { formatTable } from '../../kit/output/table.ts';
import type { ConfigContext } from './options.ts';
import { findShortage, getWaitMs } from './requirements.ts';

const toSortKey = ({ address, name, path }: ConfigProgram): string =>
  `${path}\0${name}\0${address}`;

function describeState(program: ConfigProgram): string {
  if (program.verdict === 'rejects')
    return `rejects the stored value: ${listProblems(program).join('; ')}`;
  return program.verdict === 'accepts' ? 'current' : 'no response';
}

export async function showStatus(
  context: ConfigContext,
  [given = '/']: readonly string[],
): Promise<number> {
  const path = parsePathArgument(given);
  const waitMs = getWaitMs(context);
  // "current" must mean the latest revision, and not what a node without a majority has.
  const client = await context.connect();
  const revision = await client.revision();
  const result = await client.admin.surveyConfig(toStatusQuery([path], revision, waitMs));
  const programs = [...result.programs].sort((a, b) => (toSortKey(a) < toSortKey(b) ? -1 : 1));
  if (context.isJson)
    for (const { unread, ...program } of programs)
      await context.print('', { ...program, ...(unread && { unread }) });
  else if (programs.length > 0) {
    const rows = programs.map((one) => [
      one.path,
      one.name || '-',
      one.address,
      String(one.revision),
      describeState(one),
    ]);
    await context.print(
      formatTable([['PATH', 'PROGRAM', 'ADDRESS', 'REVISION', 'STATE'], ...rows]),
      null,
    );
  }
  if (programs.length === 0) {
    const known = result.unchecked.length === 0 ? '' : 'known ';
    context.printNotice(
      `doozer: no ${known}program follows ${path === '/' ? 'a configuration' : path}`,
    );
  }
  for (const { node, reason } of result.unchecked)
    context.printNotice(`doozer: cannot check the programs on the node ${node}: ${reason}`);
  const near = await suggestFollowedPath(client, path, result);
  if (near !== null) context.printNotice(`doozer: ${near}`);
  for (const followed of new Set(programs.map((one) => one.path))) {
    // The survey lacks the programs that follow other parts of a directory above `path`.
    if (!directoryPrefix(followed).startsWith(directoryPrefix(path))) continue;
    const related = programs.filter(
      (one) =>
        `${followed}/`.startsWith(directoryPrefix(one.path)) ||
        one.path.startsWith(directoryPrefix(followed)),
    );
    for (const line of describeUnread({ ...result, programs: related }, followed))
      context.printNotice(`doozer: ${followed}: ${line}`);
  }
  const shortage = findShortage(context, result);
  if (shortage !== null) context.printNotice(`doozer: ${shortage}`);
  if (shortage !== null || hasRejection(result)) return status.not;
  return isUnanimous(result) ? status.done : status.unconfirmed;
}
