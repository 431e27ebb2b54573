// Puts the result of a survey into words, for the command line and the web view.
import { escapeControls, formatCount } from '../../base/index.ts';
import type { ConfigProgram, ConfigQuery, ConfigSurvey } from './config.ts';

const listedAddressesMax = 5;
const listedLinesMax = 20;

/** Returns text such as "shop on 10.0.0.1, 10.0.0.2; billing on 10.0.0.3". */
export function formatPrograms(
  programs: readonly Pick<ConfigProgram, 'address' | 'name'>[],
): string {
  const addressesByName = new Map<string, Set<string>>();
  for (const { address, name } of programs)
    addressesByName.set(name, (addressesByName.get(name) ?? new Set<string>()).add(address));
  const groups = [...addressesByName].map(
    ([name, addresses]) =>
      `${name || 'a program'} on ${listFirst([...addresses].sort(), listedAddressesMax).join(', ')}`,
  );
  return listFirst(groups.sort(), listedAddressesMax).join('; ');
}

const listFirst = (items: readonly string[], countMax: number): string[] =>
  items.length <= countMax
    ? [...items]
    : [...items.slice(0, countMax), `and ${items.length - countMax} more`];

/** Returns a program's reasons for a rejection, without control characters. */
export const listProblems = ({ problem }: ConfigProgram): string[] =>
  (problem ?? 'the reason needs permission to read the whole configuration')
    .split('\n')
    .map((line) => escapeControls(line));

/** Returns a line for each process that follows a path several times, and rejects the value. */
function describeSharedProcesses(programs: readonly ConfigProgram[]): string[] {
  const copiesByKey = new Map<string, ConfigProgram[]>();
  for (const program of programs) {
    // Since 0.9.0, the library starts an id with the pid and the start time of its process.
    const process = /^\d+\.\w+\./.exec(program.id)?.[0];
    if (process === undefined) continue;
    const key = `${process} ${program.address} ${program.path} ${program.name}`;
    if (copiesByKey.get(key)?.push(program) === undefined) copiesByKey.set(key, [program]);
  }
  return [...copiesByKey]
    .filter(([, all]) => all.length > 1 && all.some(({ verdict }) => verdict === 'rejects'))
    .map(
      ([key, all]) =>
        `${all.length} of the programs are separate calls in one process (pid ${Number.parseInt(key, 10)}, ${formatPrograms(all)}), and each must accept the value; if a hot reload has left an old one open, close it at each reload`,
    );
}

/** Returns a line for each distinct reason for a rejection, for the silent programs, and for each node that was not checked. */
export function listSurveyFindings({ programs, unchecked }: ConfigSurvey): string[] {
  const programsByLine = new Map<string, ConfigProgram[]>();
  const add = (line: string, program: ConfigProgram): void => {
    if (programsByLine.get(line)?.push(program) === undefined) programsByLine.set(line, [program]);
  };
  for (const program of programs)
    if (program.verdict === 'rejects') for (const line of listProblems(program)) add(line, program);
  const findings = listFirst(
    Array.from(programsByLine, ([line, some]) => `${line} (${formatPrograms(some)})`),
    listedLinesMax,
  );
  findings.push(...listFirst(describeSharedProcesses(programs), listedAddressesMax));
  const silent = programs.filter(({ verdict }) => verdict === 'silent');
  if (silent.length > 0) findings.push(`no response in time (${formatPrograms(silent)})`);
  for (const { node, reason } of unchecked)
    findings.push(escapeControls(`cannot check the programs on the node ${node}: ${reason}`));
  return findings;
}

/** Returns true if the setting `name` is `outer`, or inside it. */
const isWithin = (name: string, outer: string): boolean =>
  name.startsWith(outer) && ['', '.', '['].includes(name.charAt(outer.length));

/**
 * Returns a line for each setting of the configuration at `path` that no program is known to read. With
 * `written`, only those settings count, and a new one that no program can judge gets a line too.
 */
export function describeUnread(...args: Parameters<typeof listUnreadFindings>): string[] {
  const lines = listUnreadFindings(...args).map(({ message }) => message);
  return listFirst(lines, listedLinesMax);
}

/** Returns all lines of `describeUnread`, each with the name of its setting. */
export function listUnreadFindings(
  { programs, unchecked }: ConfigSurvey,
  path: string,
  written?: readonly { readonly setting: string; readonly isNew: boolean }[],
): { path: string; message: string }[] {
  // A rejection says more, and comes without a list.
  if (programs.some(({ verdict }) => verdict === 'rejects')) return [];
  // The names of a program that follows a directory around the path mean other settings.
  const lists = programs.flatMap((one) => (one.path === path && one.unread ? [one.unread] : []));
  const unsureCount = programs.length - lists.length;
  if (lists.length === 0) {
    const added = (written ?? []).filter(({ isNew }) => isNew).map(({ setting }) => setting);
    if (added.length === 0 || unsureCount === 0) return [];
    const names = listFirst(added, listedAddressesMax).join(', ');
    const message = escapeControls(`no program can tell whether it reads the newly added ${names}`);
    return [{ path: '', message }];
  }
  // Copies of one program send the same list.
  const distinct = [...new Map(lists.map((list) => [JSON.stringify(list), list])).values()];
  const similarBySetting = new Map<string, string | null>();
  for (const { setting, similar } of distinct.flat())
    similarBySetting.set(setting, similarBySetting.get(setting) ?? similar);
  return [...similarBySetting]
    .filter(
      ([name]) =>
        distinct.every((list) => list.some(({ setting }) => isWithin(name, setting))) &&
        (written?.some(({ setting }) => isWithin(setting, name)) ?? true),
    )
    .map(([name, similar]) => {
      const finding =
        unsureCount === 0
          ? `no ${unchecked.length === 0 ? '' : 'known '}program reads ${name} through its schema`
          : `${name} is not in the schema of ${formatCount(lists.length, 'program')}, and ${unsureCount} more cannot tell`;
      const line = similar === null ? finding : `${finding}; did you mean ${similar}?`;
      return { path: name, message: escapeControls(line) };
    });
}

/** Returns why an offer must not be written, such as "2 of 3 programs reject it", or `null`. */
export function findObjection({ programs }: ConfigSurvey): string | null {
  const count = (verdict: ConfigProgram['verdict']): number =>
    programs.filter((one) => one.verdict === verdict).length;
  const [rejecting, silent] = [count('rejects'), count('silent')];
  const total = formatCount(programs.length, 'program');
  if (rejecting > 0) return `${rejecting} of ${total} ${rejecting === 1 ? 'rejects' : 'reject'} it`;
  return silent > 0 ? `${silent} of ${total} did not respond` : null;
}

/** Returns the query for the holders of the leases of up to `limits.transactionOperationsMax` files. */
export const toHolderQuery = (paths: readonly string[]): ConfigQuery => ({
  files: paths.map((path) => ({ path, body: null })),
  isOffer: false,
  revision: 0,
  waitMs: 0,
  isForLeases: true,
});

/** Returns text such as "shop on web-1, pid 41" for each path in the response to that query. */
export function describeHolders({ programs }: ConfigSurvey): Map<string, string> {
  // After `resumeLock`, another node may still know the process that has exited.
  const connected = new Set(
    programs.filter(({ verdict }) => verdict !== 'silent').map(({ path }) => path),
  );
  const textByPath = new Map<string, string>();
  for (const { id, name, path, verdict } of programs) {
    const [, host, pid] = /^(.*) (\d+)$/.exec(id) ?? [];
    if (pid === undefined || (verdict === 'silent' && connected.has(path))) continue;
    const doubt = verdict === 'silent' ? ' (last known)' : '';
    const text = escapeControls(`${name || 'a program'} on ${host}, pid ${pid}${doubt}`);
    const other = textByPath.get(path);
    textByPath.set(path, other === undefined ? text : `${other} or ${text}`);
  }
  return textByPath;
}
