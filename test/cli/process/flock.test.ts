// Compares what a program inherits and returns under `lock`, `elect` and `watch` with util-linux's `flock`.
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { toShellLine } from '../../../src/agent/supervisor/watchdog.ts';
import { canRun, hasPrograms } from '../../support/programs.ts';
import { launcher } from '../program.ts';
import { useRealNode } from '../real-node.ts';

const { address } = useRealNode();
const directory = mkdtempSync(join(tmpdir(), 'doozer-flock-'));
afterAll(() => rmSync(directory, { recursive: true }));

const doozer = toShellLine([process.execPath, launcher, 'doozer']);
const wrappers = {
  flock: 'flock --close flock.lock',
  lock: `${doozer} lock --length 60s a --`,
  elect: `${doozer} elect --length 60s a --`,
  watch: `${doozer} watch /a --initial --`,
};
type Wrapper = keyof typeof wrappers;

/** The shell commands that print each property. */
const probes = {
  'open descriptors': 'ls /proc/$$/fd >fds; grep -vx 211 fds',
  'descriptor flags': 'for fd in 0 3 9 40; do grep flags /proc/$$/fdinfo/$fd; done',
  'a file at its offset': 'cat <&3',
  'a file lock': 'flock -n 9 && ! flock -n nine true && echo held',
  'both ends of a pipe': 'echo token >&6; head -n 1 <&5',
  'process substitution': 'cat "$1" "$2"',
  'standard input': 'cat',
  'blocking output': 'echo $(($(sed -n "s/^flags:\\s*//p" /proc/$$/fdinfo/2) & 04000))',
  terminal: '[ -t 2 ]; echo $?; (: </dev/tty) 2>/dev/null; echo $?',
  arguments: '(shift 2; printf "[%s]" "$@")',
  environment: 'env | grep -vE "^(DOOZER_|_=)" | sort',
  umask: 'umask',
  'working directory': 'pwd -P',
  limits: 'grep -v "open files" /proc/$$/limits; ulimit -Hn',
  niceness: 'nice',
  'soft limit of open files': 'ulimit -Sn',
  'ignored signals': 'grep SigIgn /proc/self/status',
  'blocked signals': 'echo "$BLOCKED"',
};
/** Node resets these before any of doozer's code runs. */
const differences = {
  'soft limit of open files': ['300\n', '400\n'],
  'ignored signals': [expect.stringMatching(/[13579bdf]\n$/), expect.stringMatching(/\t0+\n$/)],
  'blocked signals': [expect.stringMatching(/800\n$/), expect.stringMatching(/\t0+\n$/)],
};

async function runScript(script: string, hasTerminal: boolean): Promise<string> {
  writeFileSync(join(directory, 'caller'), script);
  const [program = '', ...args] = hasTerminal
    ? ['script', '-qec', 'bash caller', '/dev/null']
    : ['bash', 'caller'];
  const env = { ...process.env, SHELL: '/bin/sh', DOOZER_URI: address() };
  const child = spawn(program, args, { cwd: directory, detached: true, env });
  let output = '';
  for (const stream of [child.stdout, child.stderr])
    stream.on('data', (chunk) => {
      output += chunk;
    });
  await once(child, 'close');
  return output.replaceAll('\r', '');
}

async function probe(wrapper: Wrapper, hasTerminal: boolean): Promise<Record<string, string>> {
  const lines = Object.values(probes).map((line, i) => `{ ${line}; } >result-${i}`);
  const end = wrapper === 'watch' ? 'kill $PPID' : '';
  writeFileSync(join(directory, 'probe'), [...lines, end].join('\n'));
  // A shell may unblock signals, so the first program records them.
  const first = `open S, "/proc/self/status"; ($ENV{BLOCKED}) = map /SigBlk:(.*)/, <S>; close S; exec @ARGV`;
  const words = toShellLine(['', 'a b', '--json', '-t', '--', 'é\ufffd', '\n']);
  const output = await runScript(
    `rm -f result-* fifo; mkfifo fifo; printf 'one\\ntwo\\n' >three
    exec 3<three 9>nine 40>>forty 7<>fifo 5<fifo 6>fifo; read -r line <&3; flock 9
    umask 027; ulimit -n 400; ulimit -Sn 300; ulimit -Sc 0; ulimit -St 5000; trap '' HUP
    echo input | env EMPTY= 'odd.name=a=b' TEXT='é\ufffd' nice -n 1 env --block-signal=USR2 \\
      ${wrappers[wrapper]} perl -e '${first}' bash probe <(echo first) <(echo second) ${words}`,
    hasTerminal,
  );
  // The signal that ends `watch` may also reach the probe before it exits, which a shell reports.
  expect(end === '' ? output : output.replace('Terminated\n', '')).toBe('');
  const read = (i: number): string =>
    readFileSync(join(directory, `result-${i}`), 'utf8').replace(/^BLOCKED=.*\n/m, '');
  return Object.fromEntries(Object.keys(probes).map((name, i) => [name, read(i)]));
}

const canCompare =
  hasPrograms('flock', 'bash', 'perl') &&
  canRun('script', '-qec', 'true', '/dev/null') &&
  canRun('env', '--block-signal=USR2', 'true');

describe.runIf(canCompare).each([
  ['without a terminal', false],
  ['on a terminal', true],
])('a program %s', (_, hasTerminal) => {
  let expected: Record<string, string>;
  beforeAll(async () => {
    expected = await probe('flock', hasTerminal);
    expect(expected).toMatchObject({
      'a file at its offset': 'two\n',
      'a file lock': 'held\n',
      'process substitution': 'first\nsecond\n',
      terminal: hasTerminal ? '0\n0\n' : '1\n1\n',
    });
  });

  it.each(['lock', 'elect', 'watch'] as const)(
    'inherits under %s as under flock',
    async (wrapper) => {
      const found = await probe(wrapper, hasTerminal);
      for (const name of Object.keys(probes)) {
        if (name in differences)
          expect.soft([expected[name], found[name]], name).toEqual(differences[name]);
        else expect.soft(found[name], name).toBe(expected[name]);
      }
    },
  );

  it.each(['flock', 'lock', 'elect'] as const)(
    'returns its status through %s @slow',
    async (wrapper) => {
      const script = ['exit 7', 'kill -TERM $$', 'kill -40 $$'].map(
        (end) => `${wrappers[wrapper]} sh -c '${end}'; echo $?`,
      );
      expect(await runScript(script.join('\n'), hasTerminal)).toBe('7\n143\n168\n');
    },
  );

  it.each(['lock', 'elect', 'watch'] as const)(
    'is refused by %s if Node would change it @slow',
    async (wrapper) => {
      const script = `${wrappers[wrapper]} echo $'caf\\xe9'; echo $?`;
      expect(await runScript(script, hasTerminal)).toMatch(
        /^doozer: .* argument "caf\ufffd" is not valid UTF-8.*\n126\n$/,
      );
    },
  );

  it.each(['lock', 'elect'] as const)(
    'runs under %s without a variable that Node would change @slow',
    async (wrapper) => {
      const script = `OLD=$'\\xe9' NEW=é ${wrappers[wrapper]} sh -c 'echo $NEW; printenv OLD'; echo $?`;
      expect(await runScript(script, hasTerminal)).toMatch(
        /^doozer: warning: .* does not get the variable "OLD".*\né\n1\n$/,
      );
    },
  );

  it('keeps a descriptor that has the usual number of the mark file', async () => {
    const script = `${wrappers.lock} cat /dev/fd/211 211< <(echo kept)`;
    expect(await runScript(script, hasTerminal)).toBe('kept\n');
  });

  it("gets both ends of make's pipe, and starts with a low limit of open files", async () => {
    const script = `ulimit -n 100; exec 3< <(:) 4>/dev/fd/3
      ${wrappers.lock} sh -c 'echo token >&4; head -n 1 <&3'`;
    expect(await runScript(script, hasTerminal)).toBe('token\n');
  });
});
