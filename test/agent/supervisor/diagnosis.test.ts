// @slow
// Tests how `doozer run` reports a program's health and the cause of its exit.
import { once } from 'node:events';
import { appendFileSync, existsSync } from 'node:fs';
import { createServer } from 'node:net';
import { dirname, join } from 'node:path';
import { describe, expect, it, onTestFinished } from 'vitest';
import { ProgramHealth } from '../../../src/agent/supervisor/health.ts';
import { linesSinceStart } from '../../../src/agent/supervisor/output/last-lines.ts';
import { PortOwnerCheck } from '../../../src/agent/supervisor/port-owner.ts';
import { createChecks } from '../../../src/cli/doozer/run/checks.ts';
import { findFreePort } from '../../support/free-addresses.ts';
import { hasPrograms } from '../../support/programs.ts';
import { pickColumns } from '../../support/scale.ts';
import { createTestRun, until } from './runs.ts';

async function listen(port = 0, host = 'localhost') {
  const server = createServer((socket) => socket.destroy());
  await once(server.listen(port || (await findFreePort()), host), 'listening');
  onTestFinished(() => void server.close());
  return { server, port: server.address().port };
}

async function firstDeath(program) {
  const run = createTestRun();
  run.start(program);
  await until(() => Boolean(run.now()?.record?.lastDeath), 'the program to die');
  return run.now().record.lastDeath;
}

describe('a port that another process holds', () => {
  it('fails the health check until the program listens itself', async () => {
    const { port, server } = await listen();
    const run = createTestRun();
    const script = `const server = require('net').createServer((socket) => socket.destroy());
      const listen = () => server.listen(${port}, 'localhost');
      server.on('error', () => setTimeout(listen, 50));
      listen();`;
    run.start([process.execPath, '-e', script], '-port', String(port));
    const health = () => run.now()?.record?.health;
    await until(() => (health()?.state ?? 'unknown') !== 'unknown', 'a result');
    expect(health().state).toBe('failing');
    expect(health().reason).toContain(`port ${port} is held by process ${process.pid} `);
    server.close();
    await until(() => health()?.state === 'passing', 'a passing check');
  });

  it.runIf(process.platform === 'linux').each(
    pickColumns(
      [
        ['a port', `require('net').createServer().listen(0, 'localhost')`],
        ['a Unix socket', `require('net').createServer().listen(process.argv[1])`],
        ['a container', `process.title = 'docker'; setInterval(() => {}, 1000)`],
      ],
      0,
    ),
  )(
    'is accepted as a proxy for the program if the program serves through %s',
    async (_, script) => {
      const { port } = await listen();
      const run = createTestRun();
      run.start([process.execPath, '-e', script, join(run.state, 'socket')], '-port', String(port));
      await until(() => run.now()?.record?.health?.state === 'passing', 'a passing check');
      expect(run.now().record.deaths).toBe(0);
    },
  );

  it.runIf(process.platform === 'linux')('is detected at the checked address alone', async () => {
    const { port } = await listen(0, '127.0.0.2');
    const owner = new PortOwnerCheck(port, () => '127.0.0.2');
    await owner.probeBeforeStart();
    expect(owner.isTaken).toBe(true);
    await owner.verify('status 404', () => []);
    expect(owner.isTaken).toBe(true);
  });

  it('is detected before a start with --check none', async () => {
    const { port } = await listen();
    const options = { port: [String(port)], check: 'none', checkHeader: [] };
    const health = new ProgramHealth(await createChecks(options, null, '.'));
    await health.probePortBeforeStart();
    expect(health.isPortTaken).toBe(true);
    const results = [];
    health.watch(
      () => [],
      new AbortController().signal,
      (_, result) => results.push(result),
    );
    expect(results).toEqual([]);
    await until(() => results.includes('passing'), 'the program to pass');
  });

  it('is detected if the other process bound it after the program started', async () => {
    const { port, server } = await listen();
    await once(server.close(), 'close');
    const owner = new PortOwnerCheck(port);
    await owner.probeBeforeStart();
    await listen(port);
    expect(await owner.verify('status 404', () => [])).toBe('status 404');
    expect(owner.isTaken).toBe(true);
    expect(await owner.verify(null, () => [])).toContain(`held by process ${process.pid} `);
  });
});

describe("the reported cause of a program's exit", () => {
  it.each([
    ['exit 137', 'exited with status 137'],
    ['kill -9 $$', 'was killed by SIGKILL, either manually or for lack of memory'],
    ['exit 130', 'exited with status 130, or was killed by SIGINT'],
  ])('distinguishes an exit status from a signal: %s', async (script, reason) => {
    expect((await firstDeath(['sh', '-c', script])).why).toBe(reason);
  });

  it("includes Node's out-of-memory message", async () => {
    const script = 'const all = []; for (;;) all.push(new Array(1e5).fill(1));';
    const node = [process.execPath, '--max-old-space-size=16', '-e', script];
    const { lines } = await firstDeath(['sh', '-c', 'ulimit -c 0; exec "$@"', 'sh', ...node]);
    expect(lines.join('\n')).toMatch(/^FATAL ERROR: .*heap out of memory$/m);
  });

  const linesOf = (text) => {
    const { folder } = createTestRun();
    folder.create();
    appendFileSync(join(folder.path, 'output'), `old\ndoozer: web is started\n${text}`);
    return linesSinceStart(folder);
  };

  it('shortens a stack trace, and omits colours, supervisor messages and the output of earlier starts', () => {
    const text = `\u001b[31mError: no\u001b[0m\u0007\n${'    at f (a.js)\n'.repeat(30)}doozer: note\n`;
    const frame = '    at f (a.js)';
    expect(linesOf(text)).toEqual(['Error: no', frame, frame, '    ... 28 more frames']);
  });

  it('keeps the fatal line ahead of a long dump', () => {
    const lines = linesOf(`panic: nil map\n${'main.f()\n\t/a.go:1\n'.repeat(100)}`);
    expect([lines.length, ...lines.slice(0, 2)]).toEqual([10, 'panic: nil map', '...']);
  });
});

it.runIf(process.getuid() === 0 && process.platform === 'linux' && hasPrograms('setpriv'))(
  'lets a program that dropped root touch $DOOZER_ALIVE and open /dev/stderr',
  async () => {
    const script = 'touch "$DOOZER_ALIVE" && echo "$DOOZER_ALIVE" >/dev/stderr && exit 78';
    const drop = ['setpriv', '--reuid=65534', '--regid=65534', '--clear-groups'];
    const { exit, said } = createTestRun().start(
      [...drop, 'sh', '-c', `${script}; exit 78`],
      '-watchdog',
      '5m',
    );
    await exit;
    expect(said.errors).toMatch(/^\/\S+\n$/);
    expect(existsSync(dirname(said.errors))).toBe(false);
  },
);
