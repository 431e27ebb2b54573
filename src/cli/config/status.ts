import { type ConfigProgram, listProblems } from '../../protocol/native/index.ts';
import { parsePathArgument } from '../arguments/path-argument.ts';
import { formatTable } from '../operators/table.ts';
import { status } from '../output/cli-error.ts';
import type { CommandContext } from '../subcommand.ts';
import { getWaitMs, hasRejection, isUnanimous, survey, toStatusQuery } from './programs.ts';

const toSortKey = ({ address, name, path }: ConfigProgram): string =>
  `${path}\0${name}\0${address}`;

function describeState(program: ConfigProgram): string {
  if (program.verdict === 'rejects')
    return `rejects the stored value: ${listProblems(program).join('; ')}`;
  return program.verdict === 'accepts' ? 'current' : 'no response';
}

export async function showStatus(
  context: CommandContext,
  [given = '/']: readonly string[],
): Promise<number> {
  const path = parsePathArgument(given);
  const waitMs = getWaitMs(context);
  // "current" must mean the latest revision, and not what a node without a majority has.
  const revision = await (await context.connect()).revision();
  const result = await survey(context, toStatusQuery([path], revision, waitMs));
  const programs = [...result.programs].sort((a, b) => (toSortKey(a) < toSortKey(b) ? -1 : 1));
  if (context.isJson) for (const program of programs) await context.print('', program);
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
  if (hasRejection(result)) return status.not;
  return isUnanimous(result) ? status.done : status.unconfirmed;
}
