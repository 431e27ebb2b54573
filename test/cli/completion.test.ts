import { execFile, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { type AddressInfo, createServer, type Server } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest';
import { doozer } from '../../src/cli/doozer/main.ts';
import { createProgram } from '../../src/cli/doozer/program.ts';
import { FakeCluster } from '../client/fake-cluster.ts';
import { type FakeServer, serve, silentPort } from '../client/fake-server.ts';
import { hasPrograms } from '../support/programs.ts';
import { eventually } from '../support/until.ts';
import { disableCompletionTimeout } from './completion-timeout.ts';
import { FakeTerminal } from './fake-terminal.ts';

const commandNames = createProgram().commands.map((command) => command.name());

let cluster: FakeCluster;
let server: FakeServer;
beforeEach(async () => {
  cluster = new FakeCluster();
  server = await serve(cluster);
  disableCompletionTimeout();
});

/**
 * Returns the completions at the end of `line`, without descriptions. A trailing space starts a new
 * word.
 */
async function complete(line: string, uri = `doozer:?ca=${server.address}`): Promise<string[]> {
  const terminal = new FakeTerminal('', { DOOZER_URI: uri });
  expect(await doozer(['completion', 'candidates', ...line.split(' ')], terminal)).toBe(0);
  expect(terminal.errors).toBe('');
  return terminal.output
    .split('\n')
    .slice(0, -1)
    .map((found) => found.replace(/\t.*/, ''));
}

describe('completion', () => {
  it('offers every command and option', async () => {
    expect(await complete('doozer ')).toEqual(commandNames.toSorted());
    expect(await complete('doozer help ')).toEqual(commandNames.toSorted());
    const flags = await complete('doozer --');
    expect(flags).toEqual(['--address', '--boot', '--json', '--version', '--help']);
    const daemonCandidates = await complete('doozerd -');
    expect(daemonCandidates).toEqual(
      expect.arrayContaining(['-l', '--listen', '--fill', '--help']),
    );
  });

  it.each([
    ['doozer w', ['wait', 'watch']],
    ['doozer -r 5 wat', ['watch']],
    ['doozer add --le', ['--lease']],
    ['doozer get --le', []],
    ['doozer lease r', ['revoke']],
    ['doozer completion ', ['bash', 'zsh', 'fish']],
    ['doozer lock name -- l', [':programs']],
    ['doozer frob ', []],
    ['doozer -a ', []],
    ['doozer --frob ', []],
    ['doozer set /a ', []],
    ['doozerd ', ['check', 'new-epoch', 'read', 'restore']],
    ['doozerd new-epoch --y', ['--yes']],
    ['doozerd --data-dir ', [':folders']],
    ['doozerd --tlscert ', [':files']],
    ['doozerd check ', [':folders']],
    ['doozerd check --j', ['--json']],
    ['doozerd restore ', [':folders']],
    ['doozerd restore /x --fr', ['--from']],
    ['doozerd restore /x --from ', [':folders']],
    ['doozer help config r', ['rollback']],
    ['doozer config get --', ['--address', '--boot', '--json', '--version', '--help']],
    ['doozer backup l', ['list']],
    ['doozer backup get ', [':folders']],
    ['doozer backup get /x --a', ['--at', '--address']],
    ['doozerd -l 127.0.0.1:0 --mem', ['--member-timeout']],
    ['doozerd -l ', []],
    ['doozerd -log-level ', ['error', 'info', 'debug']],
    ['doozer log-level i', ['info']],
  ])('completes "%s" to %j', async (line, words) => {
    expect(await complete(line)).toEqual(words);
    expect(server.node.hellos).toBe(0);
  });

  it('offers cluster paths one level at a time', async () => {
    cluster.set('/ctl/cal/0');
    cluster.set('/ctl/name');
    cluster.set('/c');
    expect(await complete('doozer get ')).toEqual(['/']);
    expect(await complete('doozer get /')).toEqual(['/c', '/ctl/']);
    expect(await complete('doozer get /c /ctl/n')).toEqual(['/ctl/name']);
    expect(await complete('doozer watch /ctl/')).toEqual(['/ctl/cal/', '/ctl/name']);
    expect(await complete('doozer get /none/')).toEqual([]);
  });

  it('queries the cluster given on the command line', async () => {
    const other = new FakeCluster();
    other.set('/there');
    const otherServer = await serve(other);
    expect(await complete(`doozer -a doozer:?ca=${otherServer.address} get /`)).toEqual(['/there']);
    expect(await complete(`doozer get -a doozer:?ca=${otherServer.address} /t`)).toEqual([
      '/there',
    ]);
  });

  it('offers nothing, without a long wait, if the cluster does not respond', async () => {
    const { address, close } = await silentPort();
    const timeout = new AbortController();
    vi.mocked(AbortSignal.timeout).mockReturnValueOnce(timeout.signal);
    const offered = complete('doozer get /', `doozer:?ca=${address}`);
    await eventually(() => expect(AbortSignal.timeout).toHaveBeenCalledWith(1000));
    timeout.abort(new DOMException('timed out', 'TimeoutError'));
    expect(await offered).toEqual([]);
    expect(await complete('doozer get /', 'nonsense')).toEqual([]);
    await close();
  });

  it('rejects an unsupported shell', async () => {
    const terminal = new FakeTerminal();
    expect(await doozer(['completion', 'ksh'], terminal)).toBe(127);
    expect(terminal.errors).toBe('doozer: completion supports bash, zsh, fish, not "ksh"\n');
  });
});

/**
 * A directory with a stub `doozer` for the shell to find. The stub forwards to this process,
 * because Node starts slowly.
 */
let directory: string;
let stubServer: Server;
function withProgram(): void {
  beforeEach(async () => {
    directory = mkdtempSync(join(tmpdir(), 'doozer-completion-'));
    stubServer = createServer((socket) => {
      let asked = '';
      socket.on('data', async (chunk) => {
        asked += chunk.toString();
        const [count, ...words] = asked.split('\0').slice(0, -1);
        if (words.length !== Number(count)) return;
        const terminal = new FakeTerminal('', { DOOZER_URI: `doozer:?ca=${server.address}` });
        await doozer(words, terminal);
        socket.end(terminal.output, 'latin1');
      });
    }).listen(0, '127.0.0.1');
    await once(stubServer, 'listening');
    const { port } = stubServer.address() as AddressInfo;
    const lines = [
      '#!/usr/bin/env bash',
      `exec 3<>/dev/tcp/127.0.0.1/${port}`,
      `printf '%s\\0' "$#" "$@" >&3`,
      'cat <&3',
    ];
    writeFileSync(join(directory, 'doozer'), `${lines.join('\n')}\n`, { mode: 0o755 });
  });
  afterEach(() => {
    stubServer.close();
    rmSync(directory, { recursive: true, force: true });
  });
}

/** Runs a shell with the stub `doozer` in its PATH, and returns its output lines. */
async function runShell(shell: string, words: readonly string[]): Promise<string[]> {
  const env = { ...process.env, PATH: `${directory}:${process.env['PATH']}`, HOME: directory };
  const { stderr, stdout } = await promisify(execFile)(shell, words, { env });
  expect(stderr).toBe('');
  return stdout.split('\n').slice(0, -1);
}

describe.runIf(hasPrograms('bash'))('in bash', () => {
  withProgram();

  /** Returns bash's completions for the last word of each line. */
  async function replies(...lines: string[]): Promise<string[]> {
    const script = `source <(doozer completion bash)
for COMP_LINE in "$@"; do
  COMP_POINT=\${#COMP_LINE}
  _doozer
  echo "\${COMPREPLY[*]}"
done`;
    return runShell('bash', ['--norc', '-c', script, 'bash', ...lines]);
  }

  it('completes commands, options and paths of the live cluster', async () => {
    cluster.set('/ctl/cal/0');
    cluster.set('/ctl/name');
    cluster.set('/a:b');
    expect(
      await replies(
        'doozer wa',
        `doozer -a 'doozer:?ca=${server.address}' get /ctl/n`,
        'doozer get /ct',
        'doozer get /a:',
        'doozerd --min',
        `doozerd check ${directory.slice(0, -1)}`,
      ),
    ).toEqual(['wait watch', '/ctl/name', '/ctl/', 'b', '--min-voters', directory]);
  });
});

describe.runIf(hasPrograms('fish', 'bash'))('in fish', () => {
  withProgram();

  it('completes commands, options and paths of the live cluster', async () => {
    cluster.set('/ctl/cal/0');
    cluster.set('/ctl/name');
    const script = `doozer completion fish | source
for line in $argv
  complete -C "$line" | string replace -r '\\t.*' '' | string join ' '
end
# The join of a single word has the status 1.
true`;
    const lines = ['doozer wa', 'doozer get /ctl/n', 'doozer add --le', 'doozer completion b'];
    expect(await runShell('fish', ['--no-config', '-c', script, ...lines])).toEqual([
      'wait watch',
      '/ctl/name',
      '--lease',
      'bash',
    ]);
  });
});

describe.runIf(hasPrograms('zsh'))('in zsh', () => {
  it('the script has valid syntax', async () => {
    const terminal = new FakeTerminal();
    await doozer(['completion', 'zsh'], terminal);
    const { status, stderr } = spawnSync('zsh', ['-n'], { input: terminal.output });
    expect([status, stderr.toString()]).toEqual([0, '']);
  });
});
