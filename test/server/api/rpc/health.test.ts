// Operator requests to a node, and the alarms that it raises.
import { expect, test } from 'vitest';
import { type LogLevel, limits, nodeId } from '../../../../src/base/index.ts';
import { Alarms } from '../../../../src/core/health/index.ts';
import type { Host } from '../../../../src/io/interfaces/index.ts';
import { AlarmMonitor } from '../../../../src/server/api/rpc/index.ts';
import { NativeConversation, request } from './support/native.ts';

class FakeHost implements Host {
  level: LogLevel = 'info';
  readonly alarms = new Alarms();
  readonly uptimeMs = () => 5000;
  readonly lostLogLines = () => 0;
  readonly diskUsage = () => ({ freeBytes: 1, dataBytes: null });
  sync: number | null = 5;
  readonly meanSyncMs = () => this.sync;
  readonly sustainedSyncMs = () => this.sync ?? 0;
  readonly wallClockMs = () => 1_700_000_000_000;
  readonly backupStatus = () => null;
  readonly logLevel = () => this.level;
  readonly setLogLevel = (level: LogLevel) => {
    this.level = level;
  };
}

function addPeersAsVoters(node) {
  const status = node.status();
  const { membership } = status.raft;
  const voters = [...membership.voters, ...status.peers.map(({ id }) => id)];
  node.status = () => ({
    ...status,
    peers: status.peers.map((peer) => ({ ...peer, isLinked: false, unlinkedVoters: [] })),
    raft: { ...status.raft, membership: { ...membership, voters } },
  });
}

const names = ({ alarms }: FakeHost) => alarms.active.map(({ name }) => name);

test('reports members, slots and alarms to any reader, even on a diverged node', () => {
  const host = new FakeHost();
  const conversation = new NativeConversation({ host });
  conversation.node.set('/ctl/cal/0', conversation.node.id);
  conversation.node.set('/ctl/cal/1', '');
  host.alarms.raise({ name: 'disk-full', cause: 'c', next: 'n' });
  expect(conversation.ask(request('health'))).toBe(
    '1 health voter 0,spare null empty=1 alarms=disk-full',
  );
  conversation.node.diverge();
  expect(conversation.ask(request('health', { tag: 2 }))).toContain('2 health');
  const anonymous = new NativeConversation({ rw: 'w', ro: 'r' });
  expect(anonymous.ask(request('health'))).toBe('1 ERR_ACCESS_DENIED');
  const reader = new NativeConversation({ rw: 'w', ro: 'r', secret: 'r' });
  expect(reader.ask(request('health'))).toContain('1 health');
});

test('lets readers query the log level and operators change it', () => {
  const host = new FakeHost();
  const reader = new NativeConversation({ rw: 'w', ro: 'r', secret: 'r', host });
  expect(reader.ask(request('logLevel', { level: null }))).toBe('1 log level info');
  expect(reader.ask(request('logLevel', { level: 'debug' }))).toBe('1 ERR_ACCESS_DENIED');
  const writer = new NativeConversation({ rw: 'w', ro: 'r', secret: 'w', host });
  expect(writer.ask(request('logLevel', { level: 'debug' }))).toBe('1 log level debug');
  expect(host.level).toBe('debug');
});

test('rejects a leadership transfer from a read-only client', () => {
  const reader = new NativeConversation({ rw: 'w', ro: 'r', secret: 'r' });
  expect(reader.ask(request('transfer', { to: null }))).toBe('1 ERR_ACCESS_DENIED');
});

test('raises no-leader after a delay and clears it when a leader returns', () => {
  const host = new FakeHost();
  const { node, clock } = new NativeConversation();
  const monitor = new AlarmMonitor({ node, clock, host });
  monitor.start();
  node.leader = null;
  clock.pass(5000);
  expect(names(host)).toEqual([]);
  clock.pass(2000);
  expect(names(host)).toEqual(['no-leader']);
  node.leader = node.id;
  clock.pass(1000);
  expect(names(host)).toEqual([]);
  node.leader = null;
  clock.pass(10_000);
  monitor.stop();
  expect(names(host)).toEqual([]);
  expect(clock.timers).toBe(0);
});

test('includes peer connection errors in the no-leader alarm', () => {
  const host = new FakeHost();
  const { node, clock } = new NativeConversation();
  const monitor = new AlarmMonitor({ node, clock, host });
  const peer = { id: nodeId('PEERPEERPEERPEER'), address: 'n2:1', silentMs: null, behindMs: null };
  node.peers = [
    { ...peer, trouble: 'secret: peer has another' },
    { ...peer, address: 'n3:1', trouble: 'connect ECONNREFUSED n3:1' },
    { ...peer, address: 'n4:1', trouble: null },
  ];
  node.leader = null;
  addPeersAsVoters(node);
  monitor.start();
  clock.pass(7000);
  expect(host.alarms.active[0]?.cause).toMatch(
    /cut off; no link with n2:1: secret: peer has another; no link with n3:1: connect ECONNREFUSED$/,
  );
  expect(host.alarms.active[0]?.next).toMatch(/^give this node and its peers the same secret/);
  monitor.stop();
});

test('raises the slot-empty alarm on the leader once a spare has had time to fill the voter slot', () => {
  const host = new FakeHost();
  const { node, clock } = new NativeConversation();
  const monitor = new AlarmMonitor({ node, clock, host });
  node.set('/ctl/cal/0', node.id);
  node.set('/ctl/cal/1', '');
  node.isLeading = true;
  monitor.start();
  clock.pass(10_000);
  expect(names(host)).toEqual([]);
  clock.pass(7000);
  expect(names(host)).toEqual(['slot-empty']);
  expect(host.alarms.active[0]).toMatchObject({
    cause: 'slot 1 is empty: the cluster has 1 of 2 voters',
    next: expect.stringContaining('`doozerd --cluster test ') as string,
  });
  node.isLeading = false;
  clock.pass(1000);
  expect(names(host)).toEqual([]);
  monitor.stop();
});

test('raises backup-keep-differs once a difference has outlasted a rolling restart', () => {
  const host = new FakeHost();
  const { node } = new NativeConversation();
  let nowMs = 0;
  const monitor = new AlarmMonitor({ node, clock: { now: () => nowMs }, host });
  node.isLeading = true;
  const status = node.status();
  const other = nodeId('PEERPEERPEERPEER');
  const addresses = new Map([
    [node.id, 'a:1'],
    [other, 'b:1'],
  ]);
  const membership = { ...status.raft.membership, addresses };
  node.status = () => ({ ...status, raft: { ...status.raft, membership } });
  const findAlarmAfter = (text: string, ms: number) => {
    node.set(`/ctl/node/${other}/backup-keep`, text);
    monitor.updateAlarms();
    nowMs += ms;
    monitor.updateAlarms();
    return host.alarms.active.find(({ name }) => name === 'backup-keep-differs')?.cause;
  };
  node.set(`/ctl/node/${node.id}/backup-keep`, '7d,30d');
  node.set('/ctl/node/GONEGONEGONEGONE/backup-keep', '1d,1d');
  const { backupKeepDiffersMs } = limits;
  expect(findAlarmAfter('2d,36500m', backupKeepDiffersMs - 1)).toBeUndefined();
  expect(findAlarmAfter('2d,36500m', 1)).toMatch(/a:1 has 7d,30d, b:1 has 2d,36500m$/);
  expect(findAlarmAfter('7d,30d', backupKeepDiffersMs)).toBeUndefined();
  expect(findAlarmAfter('for ever', backupKeepDiffersMs)).toBeUndefined();
});

test('raises disk-slow only after syncs have been slow for a while', () => {
  const host = new FakeHost();
  const { node, clock } = new NativeConversation();
  const monitor = new AlarmMonitor({ node, clock, host });
  monitor.start();
  host.sync = 400;
  clock.pass(3000);
  expect(names(host)).toEqual([]);
  clock.pass(4000);
  expect(names(host)).toEqual(['disk-slow']);
  monitor.stop();
});

test.each([
  ['connect ECONNREFUSED', true],
  [null, false],
])(
  'without a leader and with peer error %s, the alarm advises restarting with --join: %s',
  (trouble, advises) => {
    const host = new FakeHost();
    const { node, clock } = new NativeConversation();
    node.leader = null;
    const status = node.status();
    const peers = [{ id: nodeId('NODEBBBBBBBBBBBB'), address: 'b:1', silentMs: 9000, trouble }];
    node.status = () => ({ ...status, peers });
    addPeersAsVoters(node);
    const monitor = new AlarmMonitor({ node, clock, host });
    monitor.start();
    clock.pass(7000);
    const { next } = host.alarms.active.find(({ name }) => name === 'no-leader');
    expect(next.includes('--join HOST:PORT')).toBe(advises);
    monitor.stop();
  },
);
