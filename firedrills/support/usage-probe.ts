// Preloaded into a process, it reports that process's `Usage` on a socket in $USAGE_PROBES.
import { createServer } from 'node:net';
import { join } from 'node:path';
import { writeHeapSnapshot } from 'node:v8';
import { isMainThread } from 'node:worker_threads';
import { measureOwnUsage } from './usage.ts';

const { USAGE_PROBES: directory = '', DRILL_HOST: host = '' } = process.env;
// The programs later change their titles.
const role = /\b(copier|gateway|run|client|churn|service)\b(?!\/)/.exec(process.argv.join(' '));
const name = `${host} ${role?.[1] ?? 'node'} ${process.pid}`;

// The children of a copier are short maintenance runs.
if (role?.[1] === 'copier') delete process.env['NODE_OPTIONS'];

if (isMainThread)
  createServer((socket) => {
    socket.on('error', () => {});
    void measureOwnUsage().then((usage) => {
      if (process.env['USAGE_SNAPSHOTS'])
        writeHeapSnapshot(
          join(process.env['USAGE_SNAPSHOTS'], `${name} ${Date.now()}.heapsnapshot`),
        );
      socket.end(JSON.stringify(usage));
    });
  })
    .listen(join(directory, name))
    .unref();
