import { describe, expect, it } from 'vitest';
import { ClusterError } from '../../../src/base/index.ts';
import { createProgram } from '../../../src/cli/doozer/program.ts';
import { getUri, withAddressHint } from '../../../src/cli/kit/arguments/cluster-address.ts';
import {
  listCommandPath,
  listCommands,
  parseGoBoolean,
} from '../../../src/cli/kit/arguments/command-line.ts';
import { formatHelp } from '../../../src/cli/kit/arguments/help.ts';
import { parseDoozer } from '../parse.ts';

async function parse(line: string): Promise<string> {
  try {
    const command = await parseDoozer(line.split(' '));
    const given = Object.entries(command.optsWithGlobals())
      .filter(([key]) => command.getOptionValueSourceWithGlobals(key) === 'cli')
      .map((pair) => pair.join('='));
    return `${listCommandPath(command).slice(1).join(' ')} {${given.join(' ')}} ${command.args.join(' ')}`;
  } catch (error) {
    return error.message.replace(/^doozer: | \(see .*/g, '');
  }
}

describe('parsing a command line', () => {
  it.each([
    ['set /a -1', 'set {} /a -1'],
    ['set -- /a -1', 'set {} /a -1'],
    ['-lease 5 set -json=false /a -1', 'set {lease=5} /a -1'],
    ['-r -1 wait -t 3s /a', 'wait {revision=-1 timeout=3000} /a'],
    ['-l h:1 gateway', 'gateway {listen=h:1} '],
    ['lock -t 1s a -- ls -a --json -- x', 'lock {timeout=1000} a -- ls -a --json -- x'],
    ['lock -- -a -- ls', 'lock {} -a -- ls'],
    ['elect -value=-- web -- ls', 'elect {value=--} web -- ls'],
    ['run web -local -- node -v', 'run {local=true} web -- node -v'],
    ['access -read /a add web', 'access add {read=/a} web'],
    ['gateway -l=h:1 -l h:2', 'gateway {listen=h:1,h:2} '],
    ['rm -y /a -yes=false -fR', 'rm {force=true recursive=true} /a'],
    ['completion candidates doozer -a x -', 'completion candidates {} doozer -a x -'],
  ])('reads options in the style of Go in %s', async (line, expected) => {
    expect(await parse(line)).toEqual(expected);
  });

  it.each([
    ['set /a -1 --lease 5', 'set {lease=5} /a -1'],
    [
      'wait /a --timeout=1s --revision -1 --address h',
      'wait {timeout=1000 revision=-1 address=h} /a',
    ],
    ['lock a --timeout 1s -- ls -a', 'lock {timeout=1000} a -- ls -a'],
    ['--endpoints=h get /a -- --json', 'get {address=h} /a --json'],
    ['--implicit all get /a', 'unknown option --implicit'],
    ['get /a --json=maybe', 'invalid value "maybe" for --json: expected true or false'],
    ['put /a 1 -mesage x', 'unknown option -mesage; did you mean --message?'],
    ['put /a -5s -m ---json', 'put {message=---json} /a -5s'],
    ['elect --value=-a web', 'elect {value=-a} web'],
    ['elect --value -x web', 'elect {value=-x} web'],
    ['lease timetolive 5', 'lease show {} 5'],
    ['backup init --at nonsense dir', 'unknown option --at; it is an option of "backup get"'],
    ['--user root:pw get /a', expect.not.stringContaining('root:pw')],
    ['get ---json /a', 'invalid option "---json"'],
  ])('reads %s', async (line, expected) => {
    expect(await parse(line)).toEqual(expected);
  });

  it.each([
    ['import /app x.json --prune --directory-value --dry-run', '--dry-run'],
    ['import /app x.json --prune --directory-value --dryrun', '--dryrun'],
    ['undo /a --backup --too=5', '--too'],
    ['undo /a --to 5 --yes --backup -dry-run', '-dry-run'],
    ['undo /a --backup --dry-run=maybe', '--dry-run'],
    ['undo /a --backup --to=5', '--to'],
    ['rm /a -m -rf', '-rf'],
    ['put /a b -m --json', '--json'],
    ['elect --value -- web -- ls', '--'],
  ])('takes no option as a value in %s', async (line, option) => {
    expect(await parse(line)).toContain(`needs a value, but ${option} follows it`);
  });

  it.each(['--directory-value=--dryrun', '--directory-value -x', '--directory-value ---'])(
    'takes the value of %s',
    async (words) => {
      expect(await parse(`import /app ${words}`)).toBe(
        `import {directoryValue=${words.slice(18)}} /app`,
      );
    },
  );
});

it('accepts the same booleans as Go', () => {
  expect(['1', 't', 'T', 'TRUE', 'true', 'True'].map(parseGoBoolean)).toEqual(Array(6).fill(true));
  expect(['0', 'f', 'F', 'FALSE', 'false', 'False'].map(parseGoBoolean)).toEqual(
    Array(6).fill(false),
  );
  expect(['', 'yes', 'tRUE', '2'].map(parseGoBoolean)).toEqual(Array(4).fill(null));
});

it('spells long options with two dashes in the help', () => {
  for (const command of listCommands(createProgram())) {
    for (const long of ['--json', ...command.options.flatMap((option) => option.long ?? [])])
      expect(formatHelp(command)).not.toMatch(new RegExp(`[ "(]${long.slice(1)}\\b`));
  }
});

describe('the address of the cluster', () => {
  it.each([
    ['http://a:1', 'doozer:?ca=a:1'],
    ['HTTP://a:1/, http://[::1]:2,b', 'doozer:?ca=a:1&ca=[::1]:2&ca=b'],
    ['https://a:1\r\n', 'doozers:?ca=a:1'],
  ])('may be the URL %j', (text, uri) => {
    expect(getUri({ address: text }, { env: {} })).toBe(uri);
  });

  it('is not the default if DOOZER_URI is empty', () => {
    const env = { DOOZER_URI: '', DOOZER_NODE_URI_FILE: '/missing/doozer-uri' };
    expect(() => getUri({}, { env })).toThrow('DOOZER_URI is set but empty');
    expect(getUri({ address: 'a:1' }, { env })).toBe(getUri({ address: 'a:1' }, { env: {} }));
  });

  it('is called the default in a connection error only if none was given', () => {
    const error = new ClusterError('ERR_UNREACHABLE', 'Cannot reach it');
    expect(withAddressHint(error, {}, { env: {} })).toMatchObject({
      code: 'ERR_UNREACHABLE',
      message: expect.stringContaining('this is the default address'),
    });
    expect(withAddressHint(error, { address: 'h' }, { env: {} })).toBe(error);
    expect(withAddressHint(error, {}, { env: { DOOZER_URI: 'h' } })).toBe(error);
  });
});
