// @slow
import { once } from 'node:events';
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { createServer, type IncomingHttpHeaders } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it, onTestFinished, vi } from 'vitest';
import { readProcess } from '../../../src/agent/supervisor/processes.ts';
import { parseChecks } from '../../../src/cli/doozer/register/check-options.ts';
import { maskArguments } from '../../../src/cli/kit/process/process-name.ts';
import { silentPort } from '../../client/fake-server.ts';
import { until } from '../../support/until.ts';
import { parseDoozer } from '../parse.ts';
import { startProgram } from '../program.ts';

let directory: string;
beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), 'doozer-checks-'));
});
afterEach(() => {
  vi.useRealTimers();
  rmSync(directory, { recursive: true, force: true });
});

const parse = async (options: Record<string, string | string[]>) => {
  const words = Object.entries(options).flatMap(([name, values]) =>
    [values].flat().map((value) => `--${name}=${value}`),
  );
  const command = await parseDoozer(['run', ...words]);
  return parseChecks(command.opts(), 'tcp', directory);
};

async function probe(
  options: Record<string, string | string[]>,
  address = '',
  signal = new AbortController().signal,
) {
  const { check } = await parse({ 'check-timeout': '1m', ...options });
  return check?.probe(address, address, signal);
}

/** Starts a server that, like Django, responds with 400 to other hosts than its own. */
async function startShop() {
  const requests: IncomingHttpHeaders[] = [];
  const server = createServer(({ headers }, response) => {
    requests.push(headers);
    response.writeHead(headers.host === 'shop.example' ? 200 : 400).end();
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => void server.close());
  return { address: `127.0.0.1:${(server.address() as AddressInfo).port}`, requests };
}

describe('an HTTP check', () => {
  it('sends the host and the headers from options and files', async () => {
    const { address, requests } = await startShop();
    expect(await probe({ check: 'http:/' }, address)).toMatch(/status 400; .* use --check-host/);
    writeFileSync(
      join(directory, 'h'),
      '\ufeffAuthorization: Bearer a:b \r\n\r\nX-B:2\r\n',
      'utf16le',
    );
    const headers = ['@h', 'User-Agent: $(id) \u20ac'];
    const options = { check: 'http:/', 'check-host': 'shop.example', 'check-header': headers };
    expect(await probe(options, address)).toBe(null);
    expect(requests[1]).toMatchObject({ authorization: 'Bearer a:b', 'x-b': '2' });
    expect(Buffer.from(requests[1]?.['user-agent'] ?? '', 'latin1').toString()).toBe(
      '$(id) \u20ac',
    );
  });

  it('fails at its timeout', async () => {
    const { address } = await silentPort();
    const failure = await probe({ check: 'http:/', 'check-timeout': '50ms' }, address);
    expect(failure).toBe('GET /: no response within 0.05 s');
  });

  it('masks a secret in the query of a failed check', async () => {
    const { address } = await silentPort();
    const options = { check: 'http:/health?token=hunter2', 'check-timeout': '50ms' };
    expect(await probe(options, address)).toMatch(/^GET \/health\?token=\(hidden\): /);
  });
});

describe('a command check', () => {
  it.each([
    ['true', null],
    ['kill -TERM $$', 'the command was ended by SIGTERM'],
    ['yes', 'the command printed more than 1048576 bytes'],
  ])('%j gives %j', async (line, failure) => {
    expect(await probe({ check: `cmd:${line}` })).toBe(failure);
  });

  it.runIf(process.platform === 'linux')('fails if a real-time signal kills it', async () => {
    expect(await probe({ check: 'cmd:kill -40 $$' })).toBe('the command exited with status 168');
  });

  it('reports the last line of output, without control characters or secrets', async () => {
    const failure = await probe({ check: "cmd:printf 'a\\nb\\007c?sk=hush\\n' >&2; exit 3" });
    expect(failure).toBe('the command exited with status 3: b c?sk=***');
  });

  it.each([
    ['cannot reach postgres://app:hunter2@db', 'cannot reach postgres://app:(hidden)@db'],
    [`postgres://app:${'hunter2'.repeat(20)}@db`, 'postgres://app:(hidden)@db'],
    ['\x1b[1mDB_PASSWORD\x1b[0m=hunter2', 'DB_PASSWORD=(hidden)'],
    ['-----BEGIN PRIVATE KEY-----\nhunter2', '-----BEGIN PRIVATE KEY-----(hidden)'],
    [
      'password authentication failed for user "app"',
      'password authentication failed for user "app"',
    ],
  ])('reports the output %j as %j', async (output, reported) => {
    writeFileSync(join(directory, 'output'), output);
    const failure = await probe({ check: 'cmd:cat output; exit 1' });
    expect(failure).toBe(`the command exited with status 1: ${reported}`);
  });

  it.runIf(process.platform === 'linux').each(['timeout', 'abort'])(
    'is killed with its descendants at the %s',
    async (cause) => {
      vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] });
      const line = '(setsid sleep 600 & echo $! >p); sleep 600 & echo $! $$ >>p; mv p pids; wait';
      const stop = new AbortController();
      const failure = probe({ check: `cmd:${line}` }, '', stop.signal);
      const file = join(directory, 'pids');
      while (!existsSync(file)) await new Promise((next) => setImmediate(next));
      const pids = readFileSync(file, 'utf8').trim().split(/\s/).map(Number);
      expect(pids.filter((pid) => readProcess(pid) !== null)).toHaveLength(3);
      if (cause === 'timeout') vi.advanceTimersByTime(60_000);
      else stop.abort();
      vi.useRealTimers();
      expect(await failure).toContain(
        cause === 'timeout' ? 'did not exit within 60 s' : 'cancelled',
      );
      expect(pids.filter((pid) => readProcess(pid) !== null)).toEqual([]);
    },
  );

  it('leaves no background process after it passes', async () => {
    expect(await probe({ check: 'cmd:sleep 600 & echo $! >pid' })).toBe(null);
    const pid = Number(readFileSync(join(directory, 'pid'), 'utf8'));
    await until(() => readProcess(pid) === null, 'the background process to exit');
  });
});

it('gives readiness and liveness checks separate schedules', async () => {
  const { alive, check } = await parse({
    ...{ 'check-interval': '10s', 'check-failures': '1', 'check-successes': '2' },
    ...{ alive: 'tcp', 'alive-failures': '9' },
  });
  expect(check?.schedule).toEqual({
    intervalMs: 10_000,
    retryMs: 10_000,
    failureThreshold: 1,
    successThreshold: 2,
  });
  expect(alive?.schedule).toEqual({
    intervalMs: 2000,
    retryMs: 1000,
    failureThreshold: 9,
    successThreshold: 1,
  });
});

it.each([
  [{ 'check-header': 'hush' }, "expected 'NAME: VALUE'"],
  [{ 'check-header': 'A: hush\r\nB: c' }, 'the header A contains a line break'],
  [{ 'check-header': 'A: ' }, 'the header A has no value'],
  [{ 'check-header': ['A: hush', 'a: hush'] }, 'the header a is given twice'],
  [{ 'check-header': 'Content-Length: 5' }, 'a check has no body'],
  [{ 'check-header': `A: ${'hush'.repeat(10_000)}` }, 'more than 32768 bytes'],
  [{ 'check-header': '@./missing' }, 'cannot read --check-header @./missing: ENOENT'],
  [{ 'check-header': '@hush-hush' }, 'cannot read --check-header @(hidden'],
  [{ 'check-host': 'http://shop.example/' }, 'invalid --check-host: expected HOST or HOST:PORT'],
  [{ check: 'tcp', 'check-header': 'A: hush' }, '--check-header needs an HTTP check'],
  [{ check: 'none', 'check-interval': '1s' }, '--check-interval needs a check'],
  [{ 'alive-timeout': '1s' }, '--alive-timeout needs a check, such as --alive'],
  [
    { 'check-interval': '0s' },
    'invalid value "0s" for --check-interval: expected a duration from 50 ms',
  ],
  [{ 'check-failures': '1.5' }, 'invalid --check-failures 1.5: expected a number from 1'],
])('rejects invalid options without repeating a header value (%#)', async (options, message) => {
  const error = await parse({ check: 'http:/', ...options }).catch(String);
  expect(error).toContain(message);
  expect(error).not.toContain('hush');
});

it('masks header values in a command line, except for hosts and file names', () => {
  const words = ['--check-header', 'A: b', '-check-header=A:b', '--check-header', 'b c'];
  expect(maskArguments(words).join(' ')).toBe(
    '--check-header A: *** -check-header=A:*** --check-header ***',
  );
  const harmless = ['--check-header', '@file', '--check-header=Host: shop', 'A: b'];
  expect(maskArguments(['--key=-----BEGIN PRIVATE KEY-----\nabc'])).toEqual(['--key=***']);
  expect(maskArguments(harmless)).toEqual(harmless);
});

it('doozer run uses commands as checks of a program without a port', async () => {
  const words = ['doozer', 'run', '--local', '--state', join(directory, 'state')];
  const checks = ['--check', 'cmd:touch ready', '--alive', 'cmd:test ! -e hung', '--start', '1ms'];
  const schedule = ['--alive-interval', '50ms', '--alive-failures', '1', '--alive-timeout', '1m'];
  // The probe fails until the restart, because a failure during start-up or a stall does not count.
  const program = ['sh', '-c', 'rm -f hung; echo >>starts; exec sleep 600'];
  const run = startProgram([...words, ...checks, ...schedule, 'job', '--', ...program], {
    cwd: directory,
  });
  const starts = () =>
    existsSync(join(directory, 'starts')) ? readFileSync(join(directory, 'starts')).length : 0;
  try {
    await until(() => existsSync(join(directory, 'ready')) && starts() === 1, 'the first check');
    writeFileSync(join(directory, 'hung'), '');
    await until(() => starts() > 1, 'the restart');
  } finally {
    run.child.kill('SIGTERM');
    await run.exit;
  }
});

it('masks the values of --env that look like secrets', () => {
  for (const text of ['DB_PWD=x', 'DSN=host=a password=x', 'DB=pg://me:a/x@db'])
    expect(maskArguments(['--env', text])[1]).toMatch(/^\w+=\*\*\*$/);
  const words = ['--env', 'API_Token=a=b', '--env=DB=pg://me:b@db/x', '--env', 'PORT=80', 'KEY=1'];
  expect(maskArguments(words).join(' ')).toBe(
    '--env API_Token=*** --env=DB=*** --env PORT=80 KEY=1',
  );
});
