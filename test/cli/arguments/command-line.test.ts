import { describe, expect, it } from 'vitest';
import { ClusterError } from '../../../src/base/index.ts';
import { getUri, withAddressHint } from '../../../src/cli/arguments/cluster-address.ts';
import { parseCommandLine } from '../../../src/cli/arguments/command-line.ts';
import { readCommandLine } from '../../../src/cli/doozer.ts';
import { subcommandHelp } from '../../../src/cli/doozer-help.ts';
import {
  loadAllSubcommands,
  loadCommandGroups,
  subcommandLoaders,
} from '../../../src/cli/subcommands.ts';

const allSubcommands = await loadAllSubcommands();
const commandGroups = await loadCommandGroups();

function parse(line: string): string {
  const { flags, name } = parseCommandLine(line.split(' '), allSubcommands);
  if (flags.kind === 'bad') return flags.reason;
  return `${name} {${flags.given.map((pair) => pair.join('=')).join(' ')}} ${flags.positionals.join(' ')}`;
}

describe('parsing a command line', () => {
  it.each([
    ['set /a -1', 'set {} /a -1'],
    ['set -- /a -1', 'set {} /a -1'],
    ['-lease 5 set -json=false /a -1', 'set {lease=5 json=false} /a -1'],
    ['-r -1 stat -t 3s /a', 'stat {r=-1 t=3s} /a'],
    ['-l h:1 gateway', 'gateway {l=h:1} '],
    ['lock -t 1s a -- ls -a --json -- x', 'lock {t=1s} a -- ls -a --json -- x'],
    ['lock -- -a -- ls', 'lock {} -a -- ls'],
    ['elect -value -- web -- ls', 'elect {value=--} web -- ls'],
    ['run web -local -- node -v', 'run {local=true} web -- node -v'],
    ['access add -- web -read /a', 'access {read=/a} add web'],
    ['completion candidates doozer -a x -', 'completion {} candidates doozer -a x -'],
  ])('reads options in the style of Go in %s', (line, expected) => {
    expect(parse(line)).toBe(expected);
  });

  it.each([
    ['set /a -1 --lease 5', 'set {lease=5} /a -1'],
    ['wait /a --timeout=1s --revision -1 --address h', 'wait {t=1s r=-1 a=h} /a'],
    ['lock a --timeout 1s -- ls -a', 'lock {t=1s} a -- ls -a'],
    ['--endpoints=h get /a -- --json', 'get {a=h} /a --json'],
    ['--implicit all get /a', 'unknown option --implicit'],
    ['get /a --json=maybe', 'invalid value "maybe" for --json: expected true or false'],
    ['get ---json /a', 'invalid option "---json"'],
  ])('reads %s', (line, expected) => {
    expect(parse(line)).toBe(expected);
  });
});

describe('loading commands on demand', () => {
  it('finds each command under its own name', () => {
    expect([...subcommandLoaders.keys()]).toEqual(allSubcommands.map(({ name }) => name));
  });

  it.each(['-r 5 get /a', '--ttl get put /a', '-y rm /a', '-hv', 'gett --ttl --json', '--x get'])(
    'reads %s as it does with all commands',
    async (line) => {
      const words = line.split(' ');
      expect(await readCommandLine(words)).toEqual(parseCommandLine(words, allSubcommands));
    },
  );
});

it.each(allSubcommands)(
  'spells long options with two dashes in the help of $name',
  ({ flags = [], name }) => {
    const help = subcommandHelp(commandGroups, name);
    for (const flag of [
      'json',
      ...flags.map((one) => one.name).filter(({ length }) => length > 1),
    ]) {
      expect(help).not.toMatch(new RegExp(`[ "(]-${flag}\\b`));
    }
  },
);

describe('the address of the cluster', () => {
  const flags = (...given: [string, string][]) =>
    ({ kind: 'parsed', given, positionals: [] }) as const;

  it.each([
    ['http://a:1', 'doozer:?ca=a:1'],
    ['HTTP://a:1/, http://[::1]:2,b', 'doozer:?ca=a:1&ca=[::1]:2&ca=b'],
    ['https://a:1\r\n', 'doozers:?ca=a:1'],
  ])('may be the URL %j', (text, uri) => {
    expect(getUri(flags(['a', text]), { env: {} })).toBe(uri);
  });

  it('is called the default in a connection error only if none was given', () => {
    const error = new ClusterError('ERR_UNREACHABLE', 'Cannot reach it');
    expect(withAddressHint(error, flags(), { env: {} })).toMatchObject({
      code: 'ERR_UNREACHABLE',
      message: expect.stringContaining('this is the default address'),
    });
    expect(withAddressHint(error, flags(['a', 'h']), { env: {} })).toBe(error);
    expect(withAddressHint(error, flags(), { env: { DOOZER_URI: 'h' } })).toBe(error);
  });
});
