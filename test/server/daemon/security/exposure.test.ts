import { spawnSync } from 'node:child_process';
import { readdirSync } from 'node:fs';
import { describe, expect, test } from 'vitest';
import { readImage } from '../../../../firedrills/containers/manifests.ts';
import { rejectOpenListeners } from '../../../../src/server/daemon/exposure.ts';
import { installShared, top } from '../../../released/support.ts';
import { hasPrograms } from '../../../support/programs.ts';
import { createNodes } from './support.ts';

const [local, remote] = ['127.0.0.1:1', '10.0.0.1:2'];
const certified = { tls: { clientsCertified: true } };
const etcd = (port = {}) => ({
  etcdPorts: [{ boundAddress: remote, isUnix: false, servesApi: true, usesTls: false, ...port }],
});
const check = (options, bound) => () =>
  rejectOpenListeners(
    { secrets: { rw: '' }, tls: null, ...options },
    { listen: local, web: null, etcdPorts: [], ...bound },
  );

test.each([
  ...['0.0.0.0:1', '[::]:1', '[::ffff:10.0.0.1]:1', '[fd00::1]:1'].map((listen) => [
    {},
    { listen },
  ]),
  [{}, { web: remote }],
  [{}, etcd()],
  [{}, etcd({ servesApi: false })],
  [{ secrets: { rw: 's', isPeerOnly: true } }, { listen: remote }],
  [{ tls: { clientsCertified: false } }, { listen: remote }],
  [certified, etcd()],
  [{ ...certified, etcdTls: { clientsCertified: false } }, etcd({ usesTls: true })],
])('a node with %j does not listen on %j', (options, bound) => {
  expect(check(options, bound)).toThrow(/without a secret.*"doozer init".*--insecure/);
});

test.each([
  ...['127.9.9.9:1', '[::1]:1', '[::ffff:127.0.0.1]:1'].map((listen) => [{}, { listen }]),
  [{}, { web: 'default' }],
  [{}, etcd({ isUnix: true, boundAddress: '/run/socket' })],
  [{ secrets: { rw: 's' } }, { listen: remote, web: remote, ...etcd() }],
  [{ secrets: { rw: 's', isPeerOnly: true, isOptional: true } }, { listen: remote }],
  [{ isInsecure: true }, { listen: remote }],
  [{ program: 'doozer-etcd' }, { listen: remote, ...etcd() }],
  [certified, { listen: remote, web: remote, ...etcd({ usesTls: true }) }],
  [certified, etcd({ servesApi: false })],
])('a node with %j listens on %j', (options, bound) => {
  expect(check(options, bound)).not.toThrow();
});

const isolation = ['--user', '--map-root-user', '--net', '--pid', '--fork', '--kill-child'];
const canIsolate = spawnSync('unshare', [...isolation, 'true']).status === 0;

describe.runIf(canIsolate && hasPrograms('ip'))('in a network of its own @slow', () => {
  /** Runs a script in an empty directory. Its processes end with it. */
  function runIsolated(script: string, env = {}) {
    const { folder } = createNodes();
    const prelude = `ip link set lo up; ip address add 10.0.0.1 dev lo
      doozerd() { "$NODE" "$TOP/bin/doozerd.js" "$@"; }
      doozer() { "$NODE" "$TOP/bin/doozer.js" "$@"; }
      retry() { until "$@"; do kill -0 $! || exit 1; sleep 0.2; done; }`;
    const { stdout, stderr } = spawnSync(
      'unshare',
      [...isolation, 'sh', '-c', `${prelude}\n${script}`],
      {
        cwd: folder,
        encoding: 'utf8',
        env: { ...process.env, NODE: process.execPath, TOP: top, ...env },
      },
    );
    return { stdout, stderr, files: readdirSync(folder) };
  }

  test('doozerd and startNode refuse other addresses before they create a file', () => {
    const lines = ['-l :8046', '-l 10.0.0.1', '-w 0.0.0.0', '--etcd :2379'];
    const embedded = `import("${top}dist/lib/node.js").then((m) => m.startNode({ listen: ":0", data: "d" })).catch((e) => console.error(e.message))`;
    const { files, stderr, stdout } = runIsolated(
      `${lines.map((line) => `doozerd ${line} --data-dir d; echo $?`).join('\n')}\n"$NODE" -e '${embedded}'`,
    );
    expect(stderr.match(/Cannot listen on \S+ without a secret/g), stderr).toHaveLength(5);
    expect(stdout).toBe('1\n'.repeat(4));
    expect(files).toEqual([]);
  });

  test('the image needs a secret, and then passes its health check', () => {
    const { env, healthCheck } = readImage();
    const { stderr, stdout } = runIsolated(
      `doozerd --data-dir d; echo $?
      DOOZERD_SECRET=s doozerd --data-dir d &
      retry "$NODE" -e "$CHECK"; echo healthy`,
      { ...env, CHECK: healthCheck.at(-1) },
    );
    expect(stdout, stderr).toBe('1\nhealthy\n');
  });

  test('an open node of the latest release still needs its variable after the upgrade', () => {
    const { stderr, stdout } = runIsolated(
      `line='-l 10.0.0.1 -w false --data-dir d'
      DOOZERD_INSECURE=true "$NODE" "$RELEASED/bin/doozerd.js" $line &
      retry doozer -a 10.0.0.1 put /a kept >/dev/null; kill $!; wait
      doozerd $line; echo $?
      DOOZERD_INSECURE=true doozerd $line &
      retry doozer -a 10.0.0.1 get /a`,
      { RELEASED: installShared() },
    );
    expect(stdout, stderr).toBe('1\nkept');
  });
});
