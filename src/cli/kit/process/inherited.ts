// Records what this process inherited from its caller, so that a program under `lock`, `elect` or
// `watch` gets the same.
import { isUtf8 } from 'node:buffer';
import { fstatSync, readdirSync, readFileSync, readlinkSync } from 'node:fs';
import { truncateForMessage } from '../../../base/index.ts';
import { CliError, status } from '../output/cli-error.ts';

type Inherited = {
  /** The descriptors above standard error. */
  readonly fds: readonly number[];
  /** The arguments that are not UTF-8, as Node has decoded them. `null` if the system cannot tell. */
  readonly invalidArguments: readonly string[] | null;
  /** The same for the variables, as NAME=VALUE. */
  readonly invalidVariables: readonly string[] | null;
};

let inherited: Inherited = { fds: [], invalidArguments: [], invalidVariables: [] };

/** Call this before the process opens a file, uses a standard stream or changes its title. */
export function recordInherited(): void {
  inherited = {
    fds: findInheritedFds(),
    invalidArguments: readInvalidStrings('/proc/self/cmdline'),
    invalidVariables: readInvalidStrings('/proc/self/environ'),
  };
}

export const getInheritedFds = (): readonly number[] => inherited.fds;

/**
 * Node replaces the bytes that are not UTF-8, and cannot pass them to a program. This removes such variables
 * from the environment, because the program may have no use for them.
 *
 * @throws CliError for such an argument.
 */
export function prepareToPass(words: readonly string[], printNotice: (text: string) => void): void {
  const { invalidArguments, invalidVariables } = inherited;
  const quote = (text: string): string => JSON.stringify(truncateForMessage(text));
  const word = words.find((one) => invalidArguments?.includes(one) ?? isReplaced(one));
  if (word !== undefined)
    throw new CliError(
      `doozer: cannot start "${words[0]}": the argument ${quote(word)} is not valid UTF-8, and Node would change it; pass it in a file or on standard input`,
      status.cannotRun,
    );
  const variables =
    invalidVariables ??
    Object.entries(process.env)
      .map((pair) => pair.join('='))
      .filter(isReplaced);
  for (const variable of variables) {
    const name = variable.replace(/=.*/s, '');
    delete process.env[name];
    printNotice(
      `doozer: warning: the program does not get the variable ${quote(name)}, which is not valid UTF-8; if it needs it, set it in the program`,
    );
  }
}

const isReplaced = (text: string): boolean => text.includes('\ufffd');

function readInvalidStrings(path: string): string[] | null {
  const strings = attempt(() => readFileSync(path, 'latin1').split('\0'));
  const invalid = strings?.map((one) => Buffer.from(one, 'latin1')).filter((one) => !isUtf8(one));
  return invalid?.map(String) ?? null;
}

type Descriptor = { readonly fd: number; readonly target: string; readonly flags: number };

const accessModeMask = 0o3;
const closeOnExecFlag = 0o2000000;

/**
 * At start-up, Node sets close-on-exec on the descriptors up to 15 and on those that follow without a
 * gap, so that flag does not identify its own. They are recognised by their kind instead.
 */
function findInheritedFds(): number[] {
  const names = attempt(() => readdirSync('/proc/self/fdinfo'));
  if (names === null) return toFds(attempt(() => readdirSync('/dev/fd')) ?? []).filter(isPassable);
  // The descriptor that listed the directory is closed by now.
  const all = toFds(names).flatMap((fd) => attempt(() => describe(fd)) ?? []);
  const own = findEventLoopDescriptors(all.filter(({ flags }) => flags & closeOnExecFlag));
  return all.filter((one) => !own.includes(one)).map(({ fd }) => fd);
}

const toFds = (names: readonly string[]): number[] =>
  names
    .map(Number)
    .filter((fd) => fd > 2)
    .sort((a, b) => a - b);

function describe(fd: number): Descriptor {
  const target = readlinkSync(`/proc/self/fd/${fd}`);
  const [, flags = ''] =
    /^flags:\s*(\d+)/m.exec(readFileSync(`/proc/self/fdinfo/${fd}`, 'utf8')) ?? [];
  return { fd, target, flags: Number.parseInt(flags, 8) };
}

/**
 * Each of Node's event loops opens an epoll, perhaps some io_urings, a pipe and an eventfd, in that
 * order, and the first opens one more pipe. If there are too many of a kind, none of them is returned:
 * a surplus descriptor does a program less harm than a missing one.
 */
function findEventLoopDescriptors(candidates: readonly Descriptor[]): Descriptor[] {
  const ofKind = (kind: string): Descriptor[] =>
    candidates.filter(({ target }) => target.startsWith(kind));
  const [polls, events] = [ofKind('anon_inode:[eventpoll]'), ofKind('anon_inode:[eventfd]')];
  const loopCount = Math.min(polls.length, events.length);
  const [firstFd, lastFd] = [polls[0]?.fd ?? 0, events.at(-1)?.fd ?? 0];
  const pipes = ofKind('pipe:').filter(({ fd }) => fd > firstFd && fd < lastFd);
  const pipeEnds = pipes.filter((one) =>
    pipes.some(
      ({ flags, target }) => target === one.target && (flags ^ one.flags) & accessModeMask,
    ),
  );
  const atMost = (count: number, some: Descriptor[]) => (some.length <= count ? some : []);
  return [
    ...atMost(loopCount, polls),
    ...atMost(loopCount, events),
    ...atMost(2 * (loopCount + 1), pipeEnds),
    ...ofKind('anon_inode:[io_uring]'),
  ];
}

/** Without /proc, Node's own pipes pass too. A kqueue cannot, and looks like a pipe without permissions. */
function isPassable(fd: number): boolean {
  const { mode } = attempt(() => fstatSync(fd)) ?? { mode: 0 };
  return (mode & 0o170000) !== 0 && (mode & 0o777) !== 0;
}

function attempt<T>(read: () => T): T | null {
  try {
    return read();
  } catch {
    return null;
  }
}
