// Builds the test programs of etcd and Kubernetes, and finds out what each test needs.
import { execFileSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { existsSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { homedir } from 'node:os';
import { join } from 'node:path';
import { top } from '../lib/files.mjs';

export const here = join(top, 'tools', 'conformance');
export const cache = join(process.env.XDG_CACHE_HOME || join(homedir(), '.cache'), 'doozer-suites');

const kubernetes = 'k8s.io/apiserver/pkg';
const etcd = 'go.etcd.io/etcd/tests';
const packages = {
  'k8s-etcd3': `${kubernetes}/storage/etcd3`,
  'k8s-cacher': `${kubernetes}/storage/cacher`,
  'k8s-factory': `${kubernetes}/storage/storagebackend/factory`,
  'k8s-registry': `${kubernetes}/registry/generic/registry`,
  clientv3: `${etcd}/integration/clientv3`,
  lease: `${etcd}/integration/clientv3/lease`,
  concurrency: `${etcd}/integration/clientv3/concurrency`,
  recipes: `${etcd}/integration/clientv3/experimental/recipes`,
  naming: `${etcd}/integration/clientv3/naming`,
  connectivity: `${etcd}/integration/clientv3/connectivity`,
  integration: `${etcd}/integration`,
  e2e: `${etcd}/e2e`,
};

/** Matches Go code that treats the members of a cluster individually. */
const usesMembers =
  /\]\.Terminate|\.(Stop|Restart)\(t\)|\.(Pause|ID)\(\)|Partition|[wW]aitLeader|Member[A-Z(]/;

/** Builds the suites, unless the cache has a build from the same scripts. */
export function ensureSuitesBuilt() {
  const suites = Object.entries(packages).map(([name, path]) => `${name}=${path}`);
  const hash = createHash('sha256').update(suites.join());
  for (const file of ['build.sh', 'patch.sh', 'integration.go', 'kubernetes.go']) {
    hash.update(readFileSync(join(here, file)));
  }
  const [stamp, digest] = [join(cache, 'stamp'), hash.digest('hex')];
  if (existsSync(stamp) && readFileSync(stamp, 'utf8') === digest) return;
  console.log(`building the suites in ${cache}; this takes about five minutes`);
  rmSync(cache, { recursive: true, force: true });
  execFileSync(join(here, 'build.sh'), [cache, ...suites], { stdio: 'inherit' });
  writeFileSync(stamp, digest);
}

/** Returns the ids of the tests that must pass, in the form `SUITE/FILE/NAME`. */
export const listTestIds = () => readFileSync(join(here, 'tests.txt'), 'utf8').trim().split('\n');

export function describeTest(id) {
  const [suite, , name] = id.split('/');
  const directory = join(cache, 'src', packages[suite]);
  const functions = readFunctions(directory);
  const seen = new Set();
  const needsMembers = (caller) => {
    const body = functions.get(caller);
    if (body === undefined || seen.has(caller)) return false;
    seen.add(caller);
    return usesMembers.test(body) || body.match(/\w+/g).some(needsMembers);
  };
  return { id, suite, name, directory, needsMembers: needsMembers(name) };
}

const functionsByDirectory = new Map();

/** Returns the source of each top-level function in a package's test files, by name. */
function readFunctions(directory) {
  if (!functionsByDirectory.has(directory)) {
    const bodies = readdirSync(directory)
      .filter((file) => file.endsWith('_test.go') && !file.includes('watch_cov'))
      .map((file) => readFileSync(join(directory, file), 'utf8').replace(/^\s*\/\/.*/gm, ''))
      .flatMap((source) => source.split(/^func /m).slice(1));
    functionsByDirectory.set(
      directory,
      new Map(bodies.map((body) => [/^\w*/.exec(body)[0], body])),
    );
  }
  return functionsByDirectory.get(directory);
}
