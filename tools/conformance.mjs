// `npm run conformance`: runs etcd's and Kubernetes' own tests with doozer-etcd in etcd's place. See
// docs/internals/conformance.md.
import { spawnSync } from 'node:child_process';
import { copyFileSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Command, InvalidArgumentError } from 'commander';
import { runTest } from './conformance/run-test.mjs';
import {
  cache,
  describeTest,
  ensureSuitesBuilt,
  here,
  listTestIds,
} from './conformance/suites.mjs';
import { ensureBuilt } from './lib/ensure.mjs';
import { top } from './lib/files.mjs';

/** More failures than this are not caused by a busy machine. */
const repeatedMax = 40;

const command = new Command('npm run conformance --')
  .argument('[TEXT...]', 'run only the tests whose ids contain one of these')
  .option('--jobs <N>', 'tests at once', parseCount, 4)
  .option('--etcd', 'test etcd itself, as a control')
  .option('--members', 'start every member, even for tests that one node can serve')
  .parse();
const { jobs, etcd, members } = command.opts();

function parseCount(text) {
  if (/^[1-9][0-9]?$/.test(text)) return Number(text);
  throw new InvalidArgumentError('It must be an integer from 1 to 99.');
}

const isSelected = (id) => command.args.length === 0 || command.args.some((t) => id.includes(t));
const ids = listTestIds().filter(isSelected);
if (ids.length === 0) command.error(`no id in ${here}/tests.txt contains "${command.args[0]}"`);
if (spawnSync('unshare', ['--net', 'sh', '-c', 'ip -V && nft -v']).status !== 0) {
  command.error("the tests need root, and Debian's iproute2 and nftables");
}

await ensureBuilt();
ensureSuitesBuilt();
copyFileSync(join(here, 'server.sh'), join(cache, 'bin', 'etcd'));
const options = {
  server: etcd ? join(cache, 'bin', 'real-etcd') : join(top, 'bin', 'doozer-etcd.js'),
  logs: mkdtempSync(join(tmpdir(), 'doozer-conformance-')),
  alwaysMembers: members,
};

/** Returns the tests that failed. */
async function runTests(tests, concurrency, label) {
  const [waiting, failed] = [[...tests], []];
  const runWorker = async () => {
    for (let test = waiting.shift(); test !== undefined; test = waiting.shift()) {
      const reason = await runTest(test, options);
      if (reason === null) continue;
      failed.push(test);
      console.log(`${label}: ${test.id}: ${reason}`);
    }
  };
  await Promise.all(Array.from({ length: concurrency }, runWorker));
  return failed;
}

console.log(`running ${ids.length} tests against ${options.server}`);
let failed = await runTests(ids.map(describeTest), jobs, jobs === 1 ? 'FAILED' : 'failed once');
// Many of the tests allow a second or less, so a failure beside other tests proves nothing.
if (jobs > 1 && failed.length <= repeatedMax) failed = await runTests(failed, 1, 'FAILED alone');
if (failed.length === 0) rmSync(options.logs, { recursive: true });
console.log(`conformance: ${ids.length - failed.length} passed, ${failed.length} failed`);
process.exitCode = failed.length === 0 ? 0 : 1;
