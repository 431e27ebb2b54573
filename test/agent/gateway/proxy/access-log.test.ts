import { execFileSync } from 'node:child_process';
import {
  closeSync,
  constants,
  mkdtempSync,
  openSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { AccessLog } from '../../../../src/agent/gateway/proxy/access-log.ts';
import { limits } from '../../../../src/base/index.ts';
import { lineLogger } from '../../../support/line-logger.ts';
import { eventually } from '../../../support/until.ts';
import { instance, sendRequest, startProxy } from './support/proxied.ts';

function logPath(): string {
  const directory = mkdtempSync(join(tmpdir(), 'access-log-'));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  return join(directory, 'log');
}

it('writes one line of ASCII per request, and follows a rotation', async () => {
  const path = logPath();
  const accessLog = new AccessLog(path, lineLogger([]));
  onTestFinished(() => accessLog.close());
  const { directory, port } = await startProxy({ accessLog });
  const { port: own } = await instance((_, response) => response.end('four'));
  directory.serve('web', [own]);
  const userAgent = '"\\\t\x9b31m';
  await sendRequest(port, 'web.localhost', { path: '/a?b', headers: { 'user-agent': userAgent } });
  await eventually(() => expect(readFileSync(path, 'latin1')).toMatch(/^[ -~]+\n$/));
  expect(JSON.parse(readFileSync(path, 'utf8'))).toMatchObject({
    ...{ client: '127.0.0.1', method: 'GET', target: '/a?b', status: 200, bytes: 4, userAgent },
    ...{ service: 'web', instance: `127.0.0.1:${own}`, complete: true },
  });
  renameSync(path, `${path}.1`);
  accessLog.reopen();
  await sendRequest(port, 'nowhere');
  await eventually(() => expect(JSON.parse(readFileSync(path, 'utf8')).status).toBe(404));
});

it('masks secrets in the target and the referer, in a file that only its owner can read', async () => {
  const path = logPath();
  const accessLog = new AccessLog(path, lineLogger([]));
  onTestFinished(() => accessLog.close());
  const { directory, port } = await startProxy({ accessLog });
  directory.serve('web', [(await instance(({ url }, response) => response.end(url))).port]);
  const target = '/login?user=ann&password=hunter2';
  const headers = { referer: 'https://shop.example/reset?token=hunter2&step=2' };
  expect((await sendRequest(port, 'web.localhost', { path: target, headers })).body).toBe(target);
  await eventually(() =>
    expect(JSON.parse(readFileSync(path, 'utf8'))).toMatchObject({
      target: '/login?user=ann&password=(hidden)',
      referer: 'https://shop.example/reset?token=(hidden)&step=2',
    }),
  );
  expect(statSync(path).mode & 0o777).toBe(0o600);
});

it('drops and counts lines while the output is full, and still closes', async () => {
  const path = logPath();
  execFileSync('mkfifo', [path]);
  const reader = openSync(path, constants.O_RDONLY | constants.O_NONBLOCK);
  onTestFinished(() => closeSync(reader));
  const lines: string[] = [];
  const log = new AccessLog(path, lineLogger(lines));
  const target = 'x'.repeat(limits.proxyAccessLogBytesMax / 100);
  for (let i = 0; i < 150; i++) log.add({ target });
  expect(log.droppedLineCount).toBe(51);
  await log.close();
  expect(lines).toEqual([expect.stringContaining('dropping lines of the access log')]);
});

it('reports a file that cannot be opened', () => {
  expect(() => new AccessLog(join(logPath(), 'x'), lineLogger([]))).toThrow(/access log .*ENOENT/);
});
