// A cluster without consensus: all nodes serve one shared instance of the real tree.
import {
  bootNumber,
  decodeUtf8,
  logIndex,
  must,
  nodeId,
  noSession,
  noTime,
  term,
  utf8,
} from '../../src/base/index.ts';
import type { Path } from '../../src/core/paths/index.ts';
import {
  type Authorship,
  apply,
  type Command,
  emptyTree,
  newestVersion,
  noAuthorship,
  type Reply,
  type TreeState,
} from '../../src/core/tree/index.ts';
import type { NativeEvent } from '../../src/protocol/native/index.ts';
import { toNativeEvent } from '../../src/server/api/rpc/native/answers.ts';
import { FakeNode } from './fake-node.ts';

export class FakeCluster {
  state: TreeState = { ...emptyTree(), behaviourVersion: newestVersion };
  readonly events: NativeEvent[] = [];
  /** The last revision of each event's command. Watches report it only if this is set. */
  entryEnds: number[] | null = null;
  readonly nodes: FakeNode[] = [];
  name = 'local';
  id = 'A'.repeat(16);
  epoch = 1;
  epochId = '';
  secret = '';
  /**
   * The remaining time that a keep-alive reports. Override it to imitate a lease of an earlier
   * epoch.
   */
  leftMs = (lengthMs: number): number => lengthMs;
  /** Earlier revisions count as compacted. */
  oldest = 1;
  /** The state after each revision. */
  readonly #states: TreeState[] = [this.state];
  readonly #late: (() => void)[] = [];

  get revision(): number {
    return this.state.revision;
  }

  node(address: string): FakeNode {
    const node = new FakeNode(this, address, this.nodes.length);
    this.nodes.push(node);
    return node;
  }

  set(path: string, body: string | Uint8Array = ''): number {
    const bytes = typeof body === 'string' ? utf8(body) : body;
    return this.do({ kind: 'set', path: path as Path, body: bytes, guard: -1 }).revision;
  }

  /** The author and time of subsequent commands. */
  authorship: Authorship = noAuthorship;

  delete(path: string): number {
    return this.do({ kind: 'delete', path: path as Path, guard: -1 }).revision;
  }

  nop(): number {
    return this.do({ kind: 'nop' }).revision;
  }

  do(command: Command, inSession = { session: noSession, seq: 0, ackedBelow: 0 }): Reply {
    const origin = { node: nodeId('A'.repeat(16)), boot: bootNumber(1), n: 1 };
    const body = {
      kind: 'command',
      envelope: { origin, ...inSession, ...this.authorship, command },
    } as const;
    const index = logIndex(this.state.appliedIndex + 1);
    const applied = apply(this.state, { index, term: term(1), time: noTime, body });
    this.state = applied.state;
    for (const event of applied.events) {
      this.events.push(toNativeEvent(event, true));
      if (this.entryEnds) this.entryEnds[event.revision] = applied.events.at(-1).revision;
    }
    this.#states[this.revision] = this.state;
    for (const node of this.nodes) node.deliverEvents();
    return must(applied.reply, 'a command has a reply');
  }

  stateAt(at: number): TreeState {
    return this.#states[at] ?? this.state;
  }

  defer(run: () => void): void {
    this.#late.push(run);
  }

  /** Applies the writes that were accepted but deferred. */
  applyDeferred(): void {
    for (const run of this.#late.splice(0)) run();
  }

  /** Revokes all leases and sessions. */
  revokeAllLeases(): void {
    const ids = [...this.state.leases.entries()].map(([, lease]) => lease.id);
    for (const lease of ids) this.do({ kind: 'revoke', lease });
  }

  /** The paths that begin with `prefix`, sorted. */
  paths(prefix: string): string[] {
    const all = [...this.state.files.entries()].map(([path]) => path);
    return all.filter((path) => path.startsWith(prefix));
  }

  textAt(path: string): string | null {
    const file = this.state.files.get(path as Path);
    return file === undefined ? null : decodeUtf8(file.body);
  }
}
