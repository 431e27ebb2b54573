// @slow
import { mkdtempSync, rmSync, utimesSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, expect, it, onTestFinished } from 'vitest';
import { untilUntouched } from '../../../src/agent/supervisor/hang.ts';
import { StallDetector } from '../../../src/agent/supervisor/stall-detector.ts';
import { silentPort } from '../../client/fake-server.ts';
import { createTestRun, until } from './runs.ts';

/** A web server whose /livez fails after a request for /hang, but succeeds at least once. */
const server = `let answered = false, hangs = false;
require('http').createServer((request, response) => {
  const isLivez = request.url === '/livez';
  response.statusCode = isLivez && hangs && answered ? 500 : 200;
  answered ||= isLivez;
  hangs ||= request.url === '/hang';
  response.end(String(process.pid));
}).listen(process.argv[1], 'localhost');`;

describe('a program that hangs', () => {
  it('is restarted when its probe fails after having succeeded', async () => {
    const free = await silentPort();
    const port = free.address.split(':').at(-1) ?? '';
    await free.close();
    const run = createTestRun();
    const alive = ['-port', port, '-alive', 'http:/livez', '-grace', '100ms'];
    run.start([process.execPath, '-e', server, port], ...alive);
    await until(() => run.now()?.record?.health?.state === 'passing', 'a passing check');
    const first = run.pid();
    await fetch(`http://localhost:${port}/hang`);
    await until(() => ![0, first].includes(run.pid()), 'a restart');
    expect(run.now()?.record?.lastDeath?.why).toBe('hung: GET /livez: status 500');
  });

  it('is detected when it stops touching the $DOOZER_ALIVE file', async () => {
    const run = createTestRun();
    const script = 'for i in 1 2 3 4 5; do touch "$DOOZER_ALIVE"; sleep 0.1; done; exec sleep 1000';
    run.start(['sh', '-c', script], '-watchdog', '300ms', '-grace', '100ms');
    await until(() => Boolean(run.now()?.record?.lastDeath) && run.pid() > 0, 'a restart');
    expect(run.now()?.record?.lastDeath?.why).toMatch(
      /hung: it did not touch \$DOOZER_ALIVE for \d/,
    );
  });
});

describe('the hang detector', () => {
  const startDetector = (stallDetector: StallDetector, startMs = 0) => {
    const directory = mkdtempSync(join(tmpdir(), 'doozer-run-'));
    const file = join(directory, 'alive');
    writeFileSync(file, '');
    const over = new AbortController();
    onTestFinished(() => {
      over.abort();
      rmSync(directory, { recursive: true });
    });
    const detectorContext = { programAgeMs: 0, stallDetector, signal: over.signal };
    return { file, over, verdict: untilUntouched(file, 40, startMs, detectorContext) };
  };

  it('reports nothing while its own process is stalled', async () => {
    const late = new StallDetector();
    let checks = 0;
    late.hasNoStallSince = () => {
      checks += 1;
      return false;
    };
    const { over, verdict } = startDetector(late);
    await until(() => checks > 10, 'ten checks');
    over.abort();
    expect(await verdict).toBeNull();
  });

  it('applies the start timeout only until the first sign of life', async () => {
    const { file, verdict } = startDetector(new StallDetector(), 3_600_000);
    let isOver = false;
    void verdict.then(() => {
      isOver = true;
    });
    await new Promise((resolve) => setTimeout(resolve, 100));
    expect(isOver).toBe(false);
    utimesSync(file, 1, 1);
    expect(await verdict).toContain('did not touch');
  });
});
