import { decodeUtf8, noLease, sessionId, utf8 } from '../../../../../src/base/index.ts';
import type { Host, Logger } from '../../../../../src/io/interfaces/index.ts';
import { systemRandom } from '../../../../../src/io/system/index.ts';
import type {
  NativeEvent,
  NativeReply,
  NativeRequest,
  NativeResult,
} from '../../../../../src/protocol/native/index.ts';
import { nativeProtocol } from '../../../../../src/protocol/native/index.ts';
import {
  type NativeSession,
  Server,
  type ServerLimits,
} from '../../../../../src/server/api/rpc/index.ts';
import { FakeClock } from '../../../../support/fake-clock.ts';
import { rejectUnknownOptions, splitNames } from '../../../../support/options.ts';
import { sha256 } from './accounts.ts';
import { FakeNode } from './fake-node.ts';
import { silentLogger } from './silent.ts';

/** Formats a reply on one line: `2 value @5 rev=3 "x"`. */
export function describe(reply: NativeReply): string {
  const { tag } = reply;
  switch (reply.kind) {
    case 'value':
      return `${tag} value @${reply.at} rev=${reply.revision} ${text(reply.body)}${age(reply)}`;
    case 'revision':
      return `${tag} revision ${reply.revision}`;
    case 'self':
      return `${tag} self ${reply.nodeId}`;
    case 'stat':
      return `${tag} stat @${reply.at} ${reply.what} rev=${reply.revision} count=${reply.count}${age(reply)}`;
    case 'names':
      return `${tag} names @${reply.at} ${reply.names.join(',')}${reply.more ? ' more' : ''}${age(reply)}`;
    case 'files':
      return `${tag} files @${reply.at} ${reply.files.map((f) => `${f.path}@${f.revision}`).join(',')}${reply.more ? ' more' : ''}${age(reply)}`;
    case 'event':
      return `${tag} event ${event(reply.event)}`;
    case 'events':
      return `${tag} events ${reply.events.map(event).join(',')} progress=${reply.progress}`;
    case 'health':
      return `${tag} health ${reply.health.members.map((it) => `${it.part} ${it.slot}`).join()} empty=${reply.health.emptySlots.join()} alarms=${reply.health.alarms.map(({ name }) => name).join()}`;
    case 'logLevel':
      return `${tag} log level ${reply.level}`;
    case 'status':
      return `${tag} status ${reply.report.role} @${reply.report.revision}`;
    case 'members':
      return `${tag} members ${[...reply.membership.addresses.values()].join(',')}`;
    case 'pong':
      return `${tag} pong`;
    case 'home':
      return `${tag} home ${reply.nodeId} ${reply.belongs} ${reply.seeds.join(',')}`;
    case 'created':
      return `${tag} created ${reply.path} @${reply.revision}`;
    case 'counted':
      return `${tag} counted ${reply.value} @${reply.revision}`;
    case 'decided':
      return `${tag} decided ${reply.succeeded} @${reply.revision} ${reply.results.map(result).join(',')}`;
    case 'keys':
      return `${tag} keys ${reply.form} ${reply.count} from ${reply.first}`;
    case 'lease':
      return `${tag} lease ${reply.lease} ${reply.lengthMs} ms, left ${reply.leftMs}`;
    case 'leases':
      return `${tag} leases ${reply.leftMs.join(',')}`;
    case 'leaseFiles':
      return `${tag} leaseFiles @${reply.at} ${reply.lengthMs} ms ${reply.paths.join(',')}${reply.more ? ' more' : ''}`;
    case 'leaseList':
      return `${tag} leaseList ${JSON.stringify(reply.leases)} next=${reply.next}`;
    case 'quotas':
      return `${tag} quotas ${JSON.stringify(reply.quotas)}`;
    case 'history':
      return `${tag} history ${JSON.stringify(reply.changes)} through ${reply.through}`;
    case 'usage':
      return `${tag} usage ${JSON.stringify(reply.entries)} next=${reply.next}`;
    case 'entries':
      return `${tag} ${reply.outcome} ${reply.entries.length} through ${reply.committed.index}`;
    case 'relayed':
      return `${tag} relayed ${reply.reply.length}`;
    case 'piece':
      return `${tag} piece from ${reply.position} of ${reply.size}`;
    case 'error': {
      const more = [
        reply.leaderAddress && `leader=${reply.leaderAddress}`,
        reply.oldest !== null && `oldest=${reply.oldest}`,
        reply.revision !== null && `rev=${reply.revision}`,
        reply.effect === 'unknown' && 'effect=unknown',
      ].filter(Boolean);
      return [`${tag} ${reply.code}`, ...more].join(' ');
    }
  }
}

const age = ({ ageMs }: { ageMs: number | null }) => (ageMs === null ? '' : ` age=${ageMs}`);
const text = (bytes: Uint8Array) => JSON.stringify(decodeUtf8(bytes));
const event = (e: NativeEvent) =>
  `${e.kind} ${e.path}@${e.revision}${e.previous === null ? '' : ` was ${text(e.previous)}`}`;

function result(r: NativeResult): string {
  switch (r.kind) {
    case 'written':
      return `written@${r.revision}`;
    case 'counted':
      return `counted ${r.value}@${r.revision}`;
    case 'read':
      return r.file === null
        ? 'nothing'
        : `${text(r.file.body)}@${r.file.revision} of ${r.file.created} lease=${r.file.lease}`;
  }
}

const noSession = { session: sessionId(0), seq: 0, ackedBelow: 0 };
const latest = { rev: null, least: null };
const page = { offset: 0, limit: 9, after: null, ...latest };
/** The default fields of each kind of request. */
const defaultFields: Readonly<Record<string, object>> = {
  get: latest,
  stat: latest,
  list: page,
  walk: page,
  watch: { from: 1, credits: 100, previous: false },
  lease: { offset: 0, limit: 100 },
  keepAlive: { renew: true },
  set: { rev: -1, lease: noLease, ...noSession },
  delete: { rev: -1, ...noSession },
  nop: noSession,
  create: { lease: noLease, ...noSession },
  count: { rev: -1, ...noSession },
  expiringCount: { rev: -1, ...noSession },
  transact: { compares: [], ifTrue: [], ifFalse: [], ...noSession },
  grant: { window: 0, ...noSession },
  enqueue: noSession,
  revoke: noSession,
  keys: { count: 1, form: null, start: null, skip: null, begin: null, ...noSession },
};

/** Builds a request with tag 1 and default fields, so that a test specifies only what matters. */
export const request = (kind: NativeRequest['kind'], fields: object = {}) =>
  ({ kind, tag: 1, ...defaultFields[kind], ...fields }) as NativeRequest;
export const set = (tag: number, path: string, body: string, rev = -1) =>
  request('set', { tag, path, body: utf8(body), rev });
export const del = (tag: number, path: string) => request('delete', { tag, path });
export const get = (path: string, least: number | null = null) =>
  request('get', { tag: 9, path, least });
export const nop = (tag: number) => request('nop', { tag });
export const inSession = (session: number, seq: number, ackedBelow = 1) => ({
  session: sessionId(session),
  seq,
  ackedBelow,
});

const optionNames = splitNames(
  'rw ro oldRw oldRo anonymousRead secret limits host node clock logger address audit rethrows',
);

/** A native session on a fake node that records its replies. */
export class NativeConversation {
  readonly node: FakeNode;
  readonly clock: FakeClock;
  readonly server: Server;
  readonly session: NativeSession;
  readonly replies: NativeReply[] = [];
  hasCapacity = true;

  constructor(
    options: {
      rw?: string;
      ro?: string;
      oldRw?: string;
      oldRo?: string;
      anonymousRead?: boolean;
      secret?: string;
      limits?: Partial<ServerLimits>;
      host?: Host;
      node?: FakeNode;
      clock?: FakeClock;
      logger?: Logger;
      address?: string;
      audit?: readonly string[];
      /** Defaults to true, so that an unexpected exception fails the test. */
      rethrows?: boolean;
    } = {},
  ) {
    rejectUnknownOptions(options, optionNames);
    this.node = options.node ?? new FakeNode();
    this.clock = options.clock ?? new FakeClock();
    this.server = new Server({
      node: this.node,
      clock: this.clock,
      random: systemRandom(),
      logger: options.logger ?? silentLogger,
      secrets: { rw: '', ro: '', ...options, allowsAnonymousReads: options.anonymousRead },
      sha256,
      auditedGlobs: options.audit,
      shouldRethrow: options.rethrows ?? true,
      nodeInfo: {
        address: () => '127.0.0.1:8046',
        version: 'test',
        ...(options.host && { host: options.host }),
      },
      limits: options.limits ?? {},
    });
    const opened = this.server.openNativeSession(
      {
        version: nativeProtocol.newest,
        clusterName: 'test',
        secret: options.secret ?? '',
        client: 'test',
      },
      { sendReply: (reply) => this.replies.push(reply), hasCapacity: () => this.hasCapacity },
      () => {},
      options.address,
    );
    if (opened.session === null) throw new Error(opened.hello.detail);
    this.session = opened.session;
  }

  /** The message of the last reply, if it is an error. */
  get detail(): string {
    const last = this.replies.at(-1);
    return last?.kind === 'error' ? last.detail : '';
  }

  get answers(): string[] {
    return this.replies.map(describe);
  }

  ask(request: NativeRequest): string {
    const before = this.replies.length;
    this.session.handle(request);
    return this.answers.slice(before).join(' | ') || 'nothing';
  }

  /** Returns the replies received since the last call. */
  takeReplies(): string[] {
    return this.replies.splice(0).map(describe);
  }
}
