// Opens samples with the current build, and compares them with their `expected-*` files.
import { createHash } from 'node:crypto';
import { basename, dirname } from 'node:path';
import { expect } from 'vitest';
import { freePorts } from '../../firedrills/support/processes.ts';
import { EtcdReader } from './etcd-data.ts';
import { releases } from './releases.ts';
import { Sandbox } from './support.ts';

export const sha256 = (bytes) => createHash('sha256').update(bytes).digest('hex');

/** Excludes the files that nodes rewrite when they start, and the file of a session that expires. */
export const isStable = (path) => !/^\/(ctl\/(node|cal|seen|ns|replicas)|session)\//.test(path);

/** A restore also starts a new epoch and rewrites the key spaces. */
export const survivesRestore = (path) => isStable(path) && !/^\/ctl\/(keys\/|epoch )/.test(path);

export const parseLines = (text) =>
  text
    .split('\n')
    .filter(Boolean)
    .map((line) => JSON.parse(line));

export const formatWriter = (by) => (by ? `${by.name}|${by.address}|${by.time}` : '-');

/** Returns the variables that set the clock of a process to `wallMs`, from where it runs on. */
export function setClock(wallMs) {
  // A program has a separate code cache for each value of NODE_OPTIONS.
  const code =
    'const { now } = Date, ms = +process.env.CLOCK_OFFSET_MS; Date.now = () => now() + ms;';
  return {
    NODE_OPTIONS: `--import=data:text/javascript,${encodeURIComponent(code)}`,
    CLOCK_OFFSET_MS: String(wallMs - Date.now()),
  };
}

/** Returns all changes in the node's history that match `glob`, with their previous bodies. */
export async function readChanges(client, glob, options = {}) {
  const changes = [];
  const revision = await client.revision();
  for (let [unit, after] = ['oldest', 0]; after < revision; unit = 'revision') {
    const page = await client.admin.history({
      glob,
      unit,
      after,
      includesBodies: true,
      ...options,
    });
    changes.push(...page.changes);
    after = page.through;
  }
  return changes;
}

export class SampleSandbox extends Sandbox {
  /** The address of the etcd API of each node, by the node's port. */
  etcdAddresses = new Map();

  constructor(version) {
    super();
    this.version = version;
    this.hasEtcd = this.isSince('0.3.0');
  }

  /** Returns true if the samples are of the release `version` or a later one. */
  isSince(version) {
    const position = (wanted) => releases.findIndex((release) => release.version === wanted);
    return position(this.version) >= position(version);
  }

  openEtcd(port, ...credentials) {
    const address = this.etcdAddresses.get(port) ?? `127.0.0.1:${port + 100}`;
    return EtcdReader.open(this, address, ...credentials);
  }

  /** Starts a current node and returns a client of it. */
  async open(cluster, port, folder, flags = '') {
    let line = `doozerd -c ${cluster} -l 127.0.0.1:${port} -w false --data-dir ${folder}${flags}`;
    if (this.hasEtcd && folder !== 'lone') {
      this.etcdAddresses.set(port, `127.0.0.1:${(await freePorts(1))[0]}`);
      line += ` --etcd ${this.etcdAddresses.get(port)}`;
    }
    this.start('current', line);
    return this.client(`127.0.0.1:${port}`);
  }

  /** Runs a command line of the current build, which must succeed, and returns its output. */
  async output(line) {
    const { code, err, out } = await this.run('current', line);
    expect(code, err).toBe(0);
    return out;
  }

  /** Starts `doozer-etcd` with the flags in `NAME.flags`. */
  startMember(name, more = '') {
    return this.start('current', `doozer-etcd ${this.read(`${name}.flags`).trim()}${more}`);
  }

  /** Restores a backup, and starts a node on the result. */
  async restore(cluster, store, flags = '') {
    const [port] = await freePorts(1);
    const line = `doozerd restore restored -from ${store} -c ${cluster} -l 127.0.0.1:${port}`;
    await this.output(line + flags);
    return { port, client: await this.open(cluster, port, 'restored') };
  }

  /** Compares every file and its metadata with `expected-NAME-files.txt`. */
  async expectFiles(client, name, isCompared = isStable) {
    const found = (await client.walk('/**').toArray()).map(
      ({ path, revision, created, lease, by, body }) =>
        [path, revision, created, lease, formatWriter(by), sha256(body).slice(0, 16)].join(' '),
    );
    const expected = this.lines(`expected-${name}-files.txt`);
    expect(found.filter(isCompared)).toEqual(expected.filter(isCompared));
  }

  /** Resumes each stored lock of the cluster at `port`, and verifies that its waiter comes next. */
  async expectHeldLocks(client, port) {
    const held = this.lines('held-locks.jsonl').map((line) => JSON.parse(line));
    const own = held.filter(({ cluster }) => cluster === port);
    expect(own).not.toEqual([]);
    for (const { path, token, lease } of own) {
      const lock = await client.resumeLock({ path, token, lease: lease.id });
      const [holder, waiter] = await client.list(dirname(path)).toArray();
      expect([lock.token, holder]).toEqual([token, basename(path)]);
      await lock.release();
      expect(await client.list(dirname(path)).toArray()).toEqual([waiter]);
      expect(await client.tryLock(dirname(path))).toBeNull();
    }
  }
}
