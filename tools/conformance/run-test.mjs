// Runs one test in network and process namespaces of its own, because the tests use fixed ports and
// may leave servers behind.
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { closeSync, existsSync, mkdtempSync, openSync, readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { codeCacheEnv } from '../lib/files.mjs';
import { cache, here } from './suites.mjs';

const timeoutSeconds = 60;
/** The time that a test gets to report its own timeout. */
const graceSeconds = 20;
const namespaces = ['--net', '--pid', '--fork', '--kill-child', '--mount-proc'];
const setUp = 'ip link set lo up; [ -n "$ONE_NODE" ] || nft -f "$0"; exec "$@"';

/** Returns `null` if the test passed against `server`, and otherwise the reason. */
export async function runTest({ id, suite, name, directory, needsMembers }, options) {
  const { server, logs, alwaysMembers } = options;
  const logPrefix = join(logs, id.replaceAll('/', '.'));
  // The paths of Unix sockets in this directory must be short.
  const scratch = mkdtempSync('/tmp/s');
  const marker = join(scratch, 'started');
  const command = [
    ...['bash', '-ec', setUp, join(here, 'partition.nft'), join(cache, 'bin', `${suite}.test`)],
    ...['-test.v', `-test.run=^${name}$`, `-test.timeout=${timeoutSeconds}s`],
    ...(suite === 'e2e' ? [`-bin-dir=${join(cache, 'bin')}`] : []),
  ];
  const log = openSync(`${logPrefix}.log`, 'w');
  try {
    const child = spawn('unshare', [...namespaces, ...command], {
      cwd: directory,
      stdio: ['ignore', log, log],
      timeout: (timeoutSeconds + graceSeconds) * 1000,
      killSignal: 'SIGKILL',
      env: {
        ...codeCacheEnv,
        PATH: process.env.PATH,
        HOME: process.env.HOME,
        TMPDIR: scratch,
        ONE_NODE: needsMembers || alwaysMembers ? '' : '1',
        SERVER_BIN: join(cache, 'bin', 'etcd'),
        SERVER_PROGRAM: server,
        SERVER_LOG: `${logPrefix}.server.log`,
        STARTED_MARKER: marker,
      },
    });
    await once(child, 'close');
    const output = readFileSync(`${logPrefix}.log`, 'utf8');
    if (output.includes('no tests to run')) return 'it is no longer in the suite';
    if (!output.includes(`\n--- PASS: ${name} `)) return `see ${logPrefix}.log`;
    return existsSync(marker) ? null : 'it started no server';
  } finally {
    closeSync(log);
    rmSync(scratch, { recursive: true, force: true });
  }
}
