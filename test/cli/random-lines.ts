import type { Command } from 'commander';
import * as fc from 'fast-check';
import { createDoozerdProgram, createProgram } from '../../src/cli/index.ts';
import {
  helpOption,
  listCommandPath,
  listCommands,
} from '../../src/cli/kit/arguments/command-line.ts';
import { anyText } from '../support/any-text.ts';

const program = createProgram();
const dataDirectoryCommands = new Set(['check', 'new-epoch']);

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

type Shape = { readonly name: string; readonly valuePlaceholder: string | null };

const listShapes = (...commands: Command[]): Shape[] =>
  [...commands.flatMap(({ options }) => options), helpOption].flatMap(({ flags, long, short }) =>
    [short, long]
      .filter((name) => name !== undefined)
      .map((name) => ({
        name: name.replace(/^-+/, ''),
        valuePlaceholder: /<(.*)>/.exec(flags)?.[1] ?? null,
      })),
  );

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
  const flagOf = (verb: Command) =>
    flagArbitrary(listShapes(verb, program), ({ valuePlaceholder }) => {
      if (valuePlaceholder === 'uri') return where;
      return valuePlaceholder === 'addr' ? listenAddressArbitrary : valueOfKind(valuePlaceholder);
    });
  const line = fc.constantFrom(...listCommands(program).slice(1)).chain((verb) => {
    const flag = flagOf(verb);
    // The default admin port may belong to a real gateway on this machine.
    const admin = verb.options.some(({ long }) => long === '--admin')
      ? ['--admin=127.0.0.1:0']
      : [];
    const given = fc.tuple(...verb.registeredArguments.map((one) => argumentArbitrary(one.name())));
    const odd = fc.array(fc.oneof(path, number, duration, anything), { maxLength: 4 });
    return fc
      .tuple(some(flag, 2), some(flag, 2), fc.oneof({ weight: 9, arbitrary: given }, odd))
      .map(([before, after, rest]) => [
        ...before,
        ...listCommandPath(verb).slice(1),
        ...admin,
        ...after,
        ...rest,
      ]);
  });
  const nonsense = fc.array(anything, { maxLength: 4 });
  return fc.oneof({ weight: 15, arbitrary: line }, nonsense).map(asArgv);
}

/** Generates an argument that usually fits its name. */
function argumentArbitrary(name: string): fc.Arbitrary<string> {
  // Avoid the debug level, because the node runs in this process and logs to the test's output.
  const words = { level: ['error', 'loud'], shell: ['bash', 'fish'] }[name];
  const right: Readonly<Record<string, fc.Arbitrary<string>>> = {
    path,
    glob: path,
    source: path,
    target: path,
    rev: number,
    name: fc.constantFrom('a', '/lock/b', '/d'),
    id: number,
    length: duration,
    program: fc.constantFrom('--', 'true', 'doozer', 'doozerd'),
    node: fc.constantFrom('nobody', '127.0.0.1:1'),
    command: fc.constantFrom(...program.commands.map((known) => known.name())),
    client: fc.constantFrom('deploy', 'Web'),
  };
  if (name === 'store') return anything.filter(staysInside);
  const known = words === undefined ? (right[name] ?? anything) : fc.constantFrom(...words);
  return fc.oneof({ weight: 9, arbitrary: known }, anything, number);
}

/** Generates `doozerd` command lines whose directories are inside the empty directory `directory`. */
export function doozerdLines(directory: string): fc.Arbitrary<string[]> {
  const addresses = '127.0.0.1:0 :8046 h h:1 [::1]:1 h:99999 false a:1,b:2 ,'.split(' ');
  const address = fc.constantFrom(...addresses);
  const flag = flagArbitrary(listShapes(createDoozerdProgram()), ({ valuePlaceholder }) =>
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
