// Compares the etcd data of a node with the `expected-NAME-etcd*` files, through the JSON gateway.

import { createInterface } from 'node:readline';
import { Readable } from 'node:stream';
import { expect } from 'vitest';
import { eventually } from '../support/until.ts';
import type { Sandbox } from './support.ts';

const allKeys = { key: btoa('\0'), range_end: btoa('\0') };

const neverCompacted = ['users'];
const compactedBeforeFirstEvent = ['successor', 'imported', 'mirror'];

/** Parses the output of `etcdctl` into the gateway's form, in which all numbers are strings. */
const parseEtcdctl = (json: string) =>
  JSON.parse(json.replace('{"type":1,', '{"type":"DELETE",').replace(/":(\d+)/g, '":"$1"'));

export class EtcdReader {
  readonly #sandbox: Sandbox;
  readonly #address: string;
  #headers = {};

  constructor(sandbox: Sandbox, address: string) {
    this.#sandbox = sandbox;
    this.#address = address;
  }

  /** Waits until the node serves the API, and signs in if a password is given. */
  static async open(
    sandbox: Sandbox,
    address: string,
    password = sandbox.env.DOOZER_RWSECRET,
    name = 'root',
  ): Promise<EtcdReader> {
    const reader = new EtcdReader(sandbox, address);
    await eventually(async () => {
      if (password !== undefined) {
        const { token } = await reader.call('auth/authenticate', { name, password });
        reader.#headers = { authorization: token };
      }
      // Other users may not list all leases.
      if (name === 'root') await reader.call('lease/leases', {});
    });
    return reader;
  }

  async call(path: string, request: object) {
    return await (await this.#post(path, request)).json();
  }

  /** Compares the keys and leases, and returns the current revision and the expected one. */
  async expectKeys(name: string): Promise<[number, number]> {
    const expected = parseEtcdctl(this.#sandbox.read(`expected-${name}-etcd.json`));
    const { header, kvs } = await this.call('kv/range', allKeys);
    expect(kvs).toEqual(expected.kvs);

    const leases = [];
    for (const { ID } of (await this.call('lease/leases', {})).leases ?? []) {
      const { grantedTTL } = await this.call('lease/timetolive', { ID });
      leases.push(`${BigInt(ID).toString(16).padStart(16, '0')} ${grantedTTL}`);
    }
    expect(leases.sort()).toEqual(this.#sandbox.lines(`expected-${name}-etcd-leases.txt`));
    return [Number(header.revision), Number(expected.header.revision)];
  }

  /** Compares the keys, the leases, the revision, the history and the point of its compaction. */
  async expectAll(name: string): Promise<void> {
    const [revision, expectedRevision] = await this.expectKeys(name);
    expect(revision).toBe(expectedRevision);
    const expected = this.#sandbox.lines(`expected-${name}-etcd-history.jsonl`).map(parseEtcdctl);
    const first = Number(expected[0].kv.mod_revision);
    expect(await this.readEvents(first, revision)).toEqual(expected);

    if (neverCompacted.includes(name)) return;
    const compacted = compactedBeforeFirstEvent.includes(name) ? first - 1 : first;
    await this.call('kv/range', { ...allKeys, count_only: true, revision: compacted });
    await expect(this.call('kv/range', { ...allKeys, revision: compacted - 1 })).rejects.toThrow(
      'has been compacted',
    );
  }

  /** Compares the roster with the output of `etcdctl member list`. */
  async expectMembers(name: string): Promise<void> {
    const { members } = await this.call('cluster/member/list', {});
    const rows = members.map(({ ID, name = '', peerURLs, clientURLs = [], isLearner = false }) =>
      [
        BigInt(ID).toString(16),
        name ? 'started' : 'unstarted',
        name,
        peerURLs,
        clientURLs,
        isLearner,
      ].join(', '),
    );
    expect(rows.sort()).toEqual(this.#sandbox.lines(`expected-${name}-members.txt`).sort());
  }

  async readEvents(first: number, last: number): Promise<object[]> {
    const create_request = { ...allKeys, start_revision: first, prev_kv: true };
    const input = Readable.fromWeb((await this.#post('watch', { create_request })).body);
    const events = [];
    for await (const line of createInterface({ input })) {
      const { result } = JSON.parse(line);
      expect(result.canceled, line).toBeUndefined();
      events.push(...(result.events ?? []));
      if (Number(events.at(-1)?.kv.mod_revision) >= last) break;
    }
    input.destroy();
    return events;
  }

  async #post(path: string, request: object): Promise<Response> {
    const options = { method: 'POST', headers: this.#headers, body: JSON.stringify(request) };
    const response = await fetch(`http://${this.#address}/v3/${path}`, options);
    if (!response.ok) throw new Error(`${path}: ${await response.text()}`);
    return response;
  }
}
