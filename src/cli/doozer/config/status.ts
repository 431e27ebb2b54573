import { hasRejection, suggestFollowedPath, toStatusQuery } from '../../../client/index.ts';
import { ancestorPaths, compileGlob, type Path } from '../../../core/paths/index.ts';
import { isUnanimous } from '../../../operations/config/programs.ts';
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

/** A call of `configs` accepts that a match does not exist. */
const isAbsent = ({ isDocument, revision, verdict }: ConfigProgram): boolean =>
  verdict === 'accepts' && isDocument && revision === 0;

function describeState(program: ConfigProgram): string {
  if (isAbsent(program)) return 'has no such document';
  if (program.verdict === 'rejects')
    return `rejects the stored value: ${listProblems(program).join('; ')}`;
  return program.verdict === 'accepts' ? 'current' : 'no response';
}

/** Returns the programs at, above and below each path for which a program has listed unread settings. */
function groupRelated(programs: readonly ConfigProgram[]): Map<string, ConfigProgram[]> {
  const toBase = ({ path }: ConfigProgram): Path =>
    path.includes('*') ? (compileGlob(path)?.baseDirectory ?? (path as Path)) : (path as Path);
  const programsByBase = Map.groupBy(programs, toBase);
  const relatedByPath = new Map<string, ConfigProgram[]>();
  for (const { path, unread } of programs) {
    if (unread === undefined || relatedByPath.has(path)) continue;
    const above = [...ancestorPaths(path as Path), path as Path].flatMap(
      (one) => programsByBase.get(one) ?? [],
    );
    const mayRead = (one: ConfigProgram): boolean =>
      !one.path.includes('*') || compileGlob(one.path)?.matches(path as Path) === true;
    relatedByPath.set(path, above.filter(mayRead));
  }
  for (const program of programs)
    for (const above of ancestorPaths(toBase(program))) relatedByPath.get(above)?.push(program);
  return relatedByPath;
}

export async function showStatus(
  context: ConfigContext,
  [given = '/']: readonly string[],
): Promise<number> {
  // The table shows the globs of `configs`, so the user may pass one back.
  const path =
    (given.includes('*') && compileGlob(given)?.baseDirectory) || parsePathArgument(given);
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
  for (const [followed, related] of groupRelated(programs)) {
    // The survey lacks the programs that follow other parts of a directory above `path`.
    if (!directoryPrefix(followed).startsWith(directoryPrefix(path))) continue;
    for (const line of describeUnread({ ...result, programs: related }, followed))
      context.printNotice(`doozer: ${followed}: ${line}`);
  }
  const shortage = findShortage(context, result);
  if (shortage !== null) context.printNotice(`doozer: ${shortage}`);
  const isMissing = programs.some((one) => one.path === path && isAbsent(one));
  if (isMissing) context.printNotice(`doozer: ${path} does not exist`);
  if (shortage !== null || isMissing || hasRejection(result)) return status.not;
  return isUnanimous(result) ? status.done : status.unconfirmed;
}
