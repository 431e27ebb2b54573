import { beforeEach, describe, expect, it } from 'vitest';
import { doozer } from '../../src/cli/doozer/main.ts';
import { FakeCluster } from '../client/fake-cluster.ts';
import { type FakeServer, serve, silentPort } from '../client/fake-server.ts';
import { until } from '../support/until.ts';
import { FakeTerminal } from './fake-terminal.ts';

let cluster: FakeCluster;
let server: FakeServer;
beforeEach(async () => {
  cluster = new FakeCluster();
  server = await serve(cluster);
});

function start(words: readonly string[]) {
  const terminal = new FakeTerminal('', { DOOZER_URI: `doozer:?ca=${server.address}` });
  return { terminal, ended: doozer(['register', ...words], terminal) };
}

describe('doozer register', () => {
  it('keeps a service registered until SIGTERM', async () => {
    const { address } = await silentPort();
    const words = ['-id', 'i-7', '-tag', 'blue', '-port', 'metrics=9090', '-meta', 'zone=a=b'];
    const { ended, terminal } = start([...words, '-advertise', '10.0.0.5:80', 'web', address]);
    await until(() => terminal.errors.includes('registered'), 'the registration');
    expect(terminal.errors).toBe('doozer: web is registered as i-7 at 10.0.0.5:80\n');
    expect(JSON.parse(cluster.textAt('/service/web/i-7') ?? '')).toEqual({
      ...{
        address: '10.0.0.5:80',
        ports: { metrics: 9090 },
        tags: ['blue'],
        meta: { zone: 'a=b' },
      },
    });
    terminal.receive('SIGTERM');
    expect(await ended).toBe(0);
    expect(cluster.textAt('/service/web/i-7')).toBe(null);
    const kinds = cluster.events.map(({ body, kind }) => `${kind} ${Buffer.from(body)}`);
    expect(kinds.at(-2)).toContain('"state":"draining"');
    expect(kinds.at(-1)).toMatch(/^delete/);
  });

  it('registers an unresponsive server as failing, and warns about a loopback address', async () => {
    const { address, close } = await silentPort();
    await close();
    const { ended, terminal } = start(['web', address]);
    await until(() => terminal.errors.includes('registered'), 'the registration');
    terminal.receive('SIGINT');
    expect(await ended).toBe(0);
    expect(terminal.errors).toContain(`${address} is not reachable from other machines`);
    expect(terminal.errors).toContain(`web is failing: ${address}: connection refused`);
    expect(cluster.events.map(({ body }) => String(Buffer.from(body))).join()).toContain('failing');
  });

  it('exits immediately without write permission', async () => {
    server.node.refuse = ({ kind }) => (kind === 'set' ? 'ERR_ACCESS_DENIED' : null);
    const { ended, terminal } = start(['-check', 'none', 'web', '10.0.0.5:80']);
    expect(await ended).toBe(2);
    expect(terminal.errors).toContain('permission denied');
  });

  it.each([
    [
      ['Web', '80'],
      'not a valid name for a service: it may contain only a-z, 0-9 and "-", as in "web"',
    ],
    [['"web"', '80'], 'as in "web"'],
    [['-id', 'i_7', 'web', '80'], 'not a valid name for an instance'],
    [['web', 'http://10.0.0.5'], 'it is a URL; use 10.0.0.5:80'],
    [['-check', 'ping', 'web', '80'], 'expected tcp, http:/path, https:/path, cmd:COMMAND or none'],
    [['-port', '9090', 'web', '80'], '--port expects NAME=VALUE, not "9090"'],
    [['-port', 'a=0', 'web', '80'], 'invalid port "0": expected 1 to 65535'],
    [['-length', '5ms', 'web', '80'], '--length 5 ms: must be from 1 s'],
  ])('rejects %j and explains the fix', async (words, expected) => {
    const { ended, terminal } = start(['-advertise', '10.0.0.5', ...words]);
    expect(await ended).toBe(2);
    expect(terminal.errors).toContain(expected);
  });
});
