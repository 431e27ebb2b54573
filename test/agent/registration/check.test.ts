import { once } from 'node:events';
import { createServer, type RequestListener } from 'node:http';
import { type AddressInfo, createServer as createTcpServer } from 'node:net';
import { networkInterfaces } from 'node:os';
import { afterEach, beforeEach, describe, expect, it, onTestFinished, vi } from 'vitest';
import { monitorHealth, parseCheck, runCheck } from '../../../src/agent/registration/index.ts';
import {
  formatHostPort,
  getAddressPort,
  listLocalAddresses,
} from '../../../src/io/system/index.ts';
import { silentPort } from '../../client/fake-server.ts';
import { FakeClock } from '../../support/fake-clock.ts';

describe('parsing a check', () => {
  it.each([
    ['none', null],
    [' tcp ', { kind: 'tcp' }],
    ['http:/health?full=1', { kind: 'http', path: '/health?full=1' }],
    ['cmd: test -e "a b"', { kind: 'cmd', shellCommand: 'test -e "a b"' }],
    ['https:/', { kind: 'https', path: '/' }],
  ])('%j is %j', (text, check) => {
    expect(parseCheck(text)).toEqual(check);
  });

  it.each([
    ['', 'expected tcp, http:/path, https:/path, cmd:COMMAND or none'],
    ['ping', 'expected tcp, http:/path, https:/path, cmd:COMMAND or none'],
    ['cmd: ', 'the command is missing'],
    ['tcp:80', 'use "tcp" alone'],
    ['/health', 'use http:/health'],
    ['http', 'use http:/'],
    ['http:health', 'use http:/health'],
    ['HTTP:/health', 'use http:/health'],
    ['http://10.0.0.5:80/health', "uses the service's address; use http:/health"],
    ['https://web', 'use https:/'],
    ['http:/a b', 'without spaces'],
    ['http:/a#b', 'without spaces or "#"'],
  ])('rejects %j with advice', (text, reason) => {
    expect(() => parseCheck(text)).toThrow(reason);
  });
});

async function httpService(answer: RequestListener): Promise<string> {
  const server = createServer(answer).listen(0, '127.0.0.1');
  await once(server, 'listening');
  onTestFinished(() => {
    server.closeAllConnections();
    server.close();
  });
  return `127.0.0.1:${(server.address() as AddressInfo).port}`;
}

describe('runCheck()', () => {
  // A check times out only when the test says so.
  beforeEach(() => void vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] }));
  afterEach(() => vi.useRealTimers());

  it.each([
    [200, null],
    [204, null],
    [302, null],
    [404, 'GET /health: status 404'],
    [503, 'GET /health: status 503'],
  ])('with status %i: %j', async (status, reason) => {
    const requests: unknown[] = [];
    const address = await httpService(({ headers, url }, response) => {
      requests.push(url, headers.host);
      response.writeHead(status, { location: 'http://192.0.2.1/' }).end('x');
    });
    const check = { kind: 'http', path: '/health' } as const;
    expect(await runCheck(check, address, { hostHeader: 'web.example:80' })).toBe(reason);
    expect(requests).toEqual(['/health', 'web.example:80']);
  });

  it('stops reading an endless response', async () => {
    let isClosed = () => {};
    const closed = new Promise<void>((resolve) => {
      isClosed = resolve;
    });
    const address = await httpService((_, response) => {
      const more = () => {
        while (response.write('x'.repeat(10_000)));
      };
      response.on('drain', more).on('close', isClosed);
      more();
    });
    expect(await runCheck({ kind: 'http', path: '/' }, address)).toBe(null);
    await closed;
  });

  it('reports a refused connection and a timeout', async () => {
    const { address, close } = await silentPort();
    expect(await runCheck({ kind: 'tcp' }, address)).toBe(null);
    const silent = runCheck({ kind: 'http', path: '/' }, address);
    const gone = new AbortController();
    const given = runCheck({ kind: 'http', path: '/' }, address, { signal: gone.signal });
    gone.abort();
    expect(await given).toMatch(/^GET \/: /);
    vi.advanceTimersByTime(2000);
    expect(await silent).toBe('GET /: no response within 2 s');
    await close();
    expect(await runCheck({ kind: 'tcp' }, address)).toBe(`${address}: connection refused`);
  });

  const [own] = listLocalAddresses();
  it.runIf(own)('adds a hint when the service listens only on 127.0.0.1', async () => {
    const port = getAddressPort(await httpService((_, response) => response.end()));
    expect(await runCheck({ kind: 'http', path: '/' }, formatHostPort(own ?? '', port))).toBe(
      'GET /: connection refused; it listens only on 127.0.0.1, so make it listen on 0.0.0.0',
    );
  });

  const hasIpv6 = Object.values(networkInterfaces())
    .flat()
    .some(({ address }) => address === '::1');
  it.runIf(hasIpv6)('names the other loopback address if the service listens there', async () => {
    const port = getAddressPort(await httpService((_, response) => response.end()));
    const reason = await runCheck({ kind: 'tcp' }, `[::1]:${port}`);
    expect(reason).toContain('it listens only on 127.0.0.1, so make it listen on [::1]');
  });

  it('fails for a service that speaks another protocol or closes the connection', async () => {
    const server = createTcpServer((socket) => socket.end('SSH-2.0\r\n')).listen(0, '127.0.0.1');
    await once(server, 'listening');
    onTestFinished(() => void server.close());
    const address = `127.0.0.1:${(server.address() as AddressInfo).port}`;
    expect(await runCheck({ kind: 'http', path: '/' }, address)).toMatch(/^GET \/: ./);
    expect(await runCheck({ kind: 'https', path: '/' }, address)).toMatch(/^GET \/: ./);
  });
});

describe('monitorHealth()', () => {
  /**
   * Returns the reports for a sequence of check results, one character each: `.` passes, and a
   * letter is a failure reason.
   */
  async function reported(
    outcomes: string,
    failureThreshold = 3,
    successThreshold = 1,
  ): Promise<string[]> {
    const clock = new FakeClock();
    const end = new AbortController();
    const left = [...outcomes];
    const reports: string[] = [];
    const checking = monitorHealth(
      async () => {
        const next = left.shift();
        if (left.length === 0) end.abort();
        return next === '.' ? null : (next ?? '');
      },
      (state, reason = '') =>
        reports.push(`${outcomes.length - left.length} ${state} ${reason}`.trim()),
      end.signal,
      { intervalMs: 2000, retryMs: 1000, failureThreshold, successThreshold },
      clock,
    );
    while (!end.signal.aborted) await clock.advance(1000);
    await checking;
    return reports;
  }

  it('reports the third consecutive failure and the first success', async () => {
    expect(await reported('..ab.cde.f.ab..')).toEqual(['1 passing', '8 failing e', '9 passing']);
  });

  it('reports the first failure of a service that has never passed', async () => {
    expect(await reported('abc..')).toEqual(['1 failing a', '4 passing']);
  });

  it('applies the thresholds to consecutive results', async () => {
    expect(await reported('..a.a...', 1, 2)).toEqual([
      '1 failing waiting for 2 consecutive successful checks',
      '2 passing',
      '3 failing a',
      '7 passing',
    ]);
  });

  it('reports a new reason after it occurs three times in a row', async () => {
    expect(await reported('abbcbbb..')).toEqual(['1 failing a', '7 failing b', '8 passing']);
  });
});
