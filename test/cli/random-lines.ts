import fc from 'fast-check';
import { usedFlags } from '../../src/cli/arguments/command-line.ts';
import type { Flag } from '../../src/cli/arguments/flags.ts';
import { dataDirectoryCommands } from '../../src/cli/doozerd/doozerd-data-directory.ts';
import { doozerdFlagTable } from '../../src/cli/doozerd/names.ts';
import type { Subcommand } from '../../src/cli/subcommand.ts';
import { loadAllSubcommands } from '../../src/cli/subcommands.ts';
import { anyText } from '../support/any-text.ts';

const allSubcommands = await loadAllSubcommands();

/** Arbitrary argument text, as a typo, a broken script or an attacker might produce. */
const anything = fc.oneof(
  fc.string({ unit: 'grapheme', maxLength: 12 }),
  anyText(12),
  fc.constantFrom('', ' ', '-', '--', '---', '=', '-=', '--=x', '%', '*', '\n', '\t', '\u0000'),
  fc.constantFrom(
    'constructor',
    '__proto__',
    'toString',
    'null',
    'undefined',
    'NaN',
    'a'.repeat(5000),
  ),
);

const path = fc.oneof(
  fc.constantFrom('/x y', ...'/ /a /d/b /d/c /d /none /a/b /** /* /d/? a // /a/'.split(' ')),
  fc.stringMatching(/^(\/[a-z.*?_-]{1,3}){1,3}$/),
);
const number = fc.oneof(
  fc.constantFrom('-1', '0', '1', '-2', '+3', '9007199254740993'),
  fc.integer().map(String),
  fc.maxSafeInteger().map(String),
);
const duration = fc.constantFrom(...'0 1ms 10ms 1s 1m30s -5s 9999999h 24h .5s'.split(' '));
const invalidValue = fc.oneof(
  fc.constantFrom('1.5', '1e3', '0x10', '-', '1 ', '5', 's', '1h1', '.s'),
  path,
  anything,
);

const validValues: Readonly<Record<string, fc.Arbitrary<string>>> = {
  rev: number,
  id: fc.nat(40).map(String),
  count: number,
  seconds: number,
  duration,
  text: anything,
  glob: path,
};
/** Generates a usually valid value for a flag. File names never leave the test's directory. */
const valueOfKind = (kind: string | null): fc.Arbitrary<string> =>
  fc
    .oneof({ weight: 9, arbitrary: validValues[kind ?? ''] ?? anything }, invalidValue)
    .filter((value) => !fileValueKinds.has(kind) || staysInside(value));

const fileValueKinds = new Set<string | null>(['file', 'folder', 'dir=store']);
const staysInside = (value: string): boolean => !/(^|=)\/|\.\./.test(value);

/** Generates the test cluster's URI or an invalid one, but never that of another cluster. */
const uriArbitrary = (uri: string) =>
  fc.oneof(
    { weight: 12, arbitrary: fc.constant(uri) },
    fc.constantFrom(
      '',
      'doozer:',
      'doozer:?',
      'doozer:?ca=',
      'doozer:?cn=x',
      'doozer:?ca=a:b:c',
      'doozer:?ca=%zz',
    ),
  );

/** Generates a loopback or invalid listen address for a gateway. */
const listenAddressArbitrary = fc.constantFrom('127.0.0.1:0', '', '127.0.0.1:99999', 'a:b:c');

type Shape = Pick<Flag, 'name' | 'valuePlaceholder'>;

/**
 * Generates a flag in any spelling, usually a valid one. Help and version are rare, because they
 * skip the command.
 */
const flagArbitrary = (
  flags: readonly Shape[],
  valueFor: (flag: Shape) => fc.Arbitrary<string>,
) => {
  const ending = (flag: Shape): boolean => ['h', 'v', 'help', 'version'].includes(flag.name);
  return fc
    .tuple(
      fc.oneof(
        { weight: 30, arbitrary: fc.constantFrom(...flags.filter((flag) => !ending(flag))) },
        fc.constantFrom(...flags.filter(ending)),
      ),
      fc.oneof({ weight: 30, arbitrary: fc.constantFrom('-', '--') }, fc.constant('---')),
      fc.oneof({ weight: 30, arbitrary: fc.constantFrom(' ', '=') }, fc.constant('none')),
    )
    .chain(([flag, dashes, form]) => {
      const isSwitch = flag.valuePlaceholder === null;
      const values = isSwitch ? fc.constantFrom('true', 'F', '1', '0', 'maybe') : valueFor(flag);
      return values.map((value) => {
        const word = `${dashes}${flag.name}`;
        if (form === '=') return [`${word}=${value}`];
        return isSwitch || form === 'none' ? [word] : [word, value];
      });
    });
};

const some = (words: fc.Arbitrary<string[]>, maxLength: number): fc.Arbitrary<string[]> =>
  fc.array(words, { maxLength }).map((lists) => lists.flat());

/** Converts arguments to what the OS can pass: valid UTF-8 without NUL. */
const asArgv = (words: readonly string[]): string[] =>
  words.map((word) => Buffer.from(word.replaceAll('\u0000', '')).toString());

/** Generates `doozer` command lines, most of them valid or nearly so. */
export function doozerLines(uri: string): fc.Arbitrary<string[]> {
  const where = uriArbitrary(uri);
  const flagOf = (verb: Subcommand) =>
    flagArbitrary(usedFlags(verb), ({ valuePlaceholder }) => {
      if (valuePlaceholder === 'uri') return where;
      return valuePlaceholder === 'addr' ? listenAddressArbitrary : valueOfKind(valuePlaceholder);
    });
  const line = fc.constantFrom(...allSubcommands).chain((verb) => {
    const flag = flagOf(verb);
    // The default admin port may belong to a real gateway on this machine.
    const admin = verb.flags?.some(({ name }) => name === 'admin') ? ['--admin=127.0.0.1:0'] : [];
    const given = fc.tuple(...verb.argumentNames.map((name) => argumentArbitrary(verb, name)));
    const odd = fc.array(fc.oneof(path, number, duration, anything), { maxLength: 4 });
    return fc
      .tuple(some(flag, 2), some(flag, 2), fc.oneof({ weight: 9, arbitrary: given }, odd))
      .map(([before, after, rest]) => [...before, verb.name, ...admin, ...after, ...rest]);
  });
  const nonsense = fc.array(anything, { maxLength: 4 });
  return fc.oneof({ weight: 15, arbitrary: line }, nonsense).map(asArgv);
}

/** Generates an argument that usually fits its name. */
function argumentArbitrary(verb: Subcommand, name: string): fc.Arbitrary<string> {
  const bare = name.replace(/^\[|\.{3}\]?$|\]$/g, '');
  // Avoid the debug level, because the node runs in this process and logs to the test's output.
  const words = bare === 'level' ? ['error', 'loud'] : verb.choicesByArgument?.[bare];
  const right: Readonly<Record<string, fc.Arbitrary<string>>> = {
    path,
    glob: path,
    more: path,
    source: path,
    target: path,
    rev: number,
    name: fc.constantFrom('a', '/lock/b', '/d'),
    word: fc.oneof(duration, number),
    program: fc.constantFrom('--', 'true'),
    node: fc.constantFrom('nobody', '127.0.0.1:1'),
    command: fc.constantFrom(...allSubcommands.map((known) => known.name)),
    words: fc.constantFrom('doozer', 'doozerd', 'get', '/'),
    client: fc.constantFrom('deploy', 'Web'),
  };
  if (bare === 'store') return anything.filter(staysInside);
  const known = words === undefined ? (right[bare] ?? anything) : fc.constantFrom(...words);
  return fc.oneof({ weight: 9, arbitrary: known }, anything, number);
}

/** Generates `doozerd` command lines whose directories are inside the empty directory `directory`. */
export function doozerdLines(directory: string): fc.Arbitrary<string[]> {
  const addresses = '127.0.0.1:0 :8046 h h:1 [::1]:1 h:99999 false a:1,b:2 ,'.split(' ');
  const address = fc.constantFrom(...addresses);
  const flag = flagArbitrary(doozerdFlagTable, ({ valuePlaceholder }) =>
    valuePlaceholder?.startsWith('addr') === true
      ? fc.oneof(address, anything)
      : valueOfKind(valuePlaceholder),
  );
  const pathInDirectory = fc
    .constantFrom('x', 'y/z', '.', 'a b')
    .map((name) => `${directory}/${name}`);
  const directoryCommand = fc
    .tuple(
      fc.constantFrom(...dataDirectoryCommands),
      fc.array(fc.oneof(fc.constantFrom('-h', '--json', '--yes', '-x', ''), pathInDirectory), {
        maxLength: 3,
      }),
    )
    .map(([name, rest]) => [name, ...rest]);
  const line = fc
    .tuple(some(flag, 4), fc.array(anything, { maxLength: 1 }))
    .map(([given, rest]) => [...given, ...rest]);
  // A random argument could name a subcommand, followed by a directory outside the test's own.
  const isSafe = ([first = '']: readonly string[]): boolean => !dataDirectoryCommands.has(first);
  return fc.oneof({ weight: 4, arbitrary: line.filter(isSafe) }, directoryCommand).map(asArgv);
}

/** Matches signs of a bug, such as a stack trace, which users must never see. */
export const traces =
  /\n\s+at \S.*:\d+:\d+|\bTypeError\b|\bReferenceError\b|AssertionError|\[object /;
