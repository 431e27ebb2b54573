import { beforeEach, describe, expect, test } from 'vitest';
import { ClusterError, decodeUtf8, nodeId, utf8 } from '../../../../src/base/index.ts';
import type { Client } from '../../../../src/client/index.ts';
import type { Logger } from '../../../../src/io/interfaces/index.ts';
import { type Announcement, Announcer } from '../../../../src/server/lifecycle/index.ts';
import { FakeBoot, FakeBootClient } from '../../../support/fake-boot.ts';
import { FakeClock } from '../../../support/fake-clock.ts';

const id = nodeId('SELFAAAAAAAAAAAA');
const other = 'OTHERAAAAAAAAAAA';

let clock: FakeClock;
let boot: FakeBoot;
let fake: FakeBootClient;
let announcement: Announcement | null;
let isDown: boolean;
let logLines: string[];
let peerAddresses: readonly string[];
let announcer: Announcer;
beforeEach(() => {
  peerAddresses = [];
  clock = new FakeClock();
  boot = new FakeBoot();
  isDown = false;
  logLines = [];
  fake = new FakeBootClient(boot, clock, async () => {
    if (isDown) throw new ClusterError('ERR_UNREACHABLE', 'the boot cluster is down');
  });
  announcement = {
    clusterName: 'x',
    id,
    address: 's:1',
    clusterId: 'C1',
    isVoter: true,
    hasDataDirectory: true,
    knowsLeader: true,
    memberIds: new Set([id]),
  };
  const log = (_: unknown, message: string) => logLines.push(message);
  const logger = { error: log, info: log, debug: log, child: () => logger } as Logger;
  const client = { ...fake.asClient, close: async () => {} } as unknown as Client;
  const connect = async () => client;
  const onAddresses = (addresses: readonly string[]) => {
    peerAddresses = addresses;
  };
  announcer = new Announcer(
    { connect, clock, logger, currentAnnouncement: () => announcement, onAddresses },
    null,
  );
});

const files = () =>
  Object.fromEntries([...boot.files()].map(([path, { body }]) => [path, decodeUtf8(body)]));
const ns = `/ctl/ns/x/${id}`;
const kept = `/ctl/kept/x/${id}`;

function write(path: string, body: string): void {
  const put = { kind: 'set', path, body: utf8(body), rev: -1, lease: 0 } as const;
  boot.transact([], [put as never], new Set());
}

describe('Announcer', () => {
  test('announces a node while it is a voter, and withdraws it on stop', async () => {
    announcer.start();
    await clock.advance(1000);
    expect(files()).toEqual({ [ns]: 's:1', [kept]: 's:1 C1' });
    announcement = announcement && { ...announcement, isVoter: false };
    await clock.advance(1000);
    expect(files()).toEqual({ [kept]: 's:1 C1' });
    announcement = announcement && { ...announcement, isVoter: true };
    await clock.advance(1000);
    await announcer.stop();
    expect(files()).toEqual({ [kept]: 's:1 C1' });
  });

  test('publishes a changed address', async () => {
    write(ns, 'old:1');
    write(kept, 'old:1 C1');
    announcer.start();
    await clock.advance(1000);
    expect(files()).toEqual({ [ns]: 's:1', [kept]: 's:1 C1' });
  });

  test('reports the addresses of peers promptly while there is no leader', async () => {
    announcement = announcement && { ...announcement, knowsLeader: false, memberIds: null };
    announcer.start();
    await clock.advance(1000);
    write(`/ctl/ns/x/${other}`, 'o:2');
    await clock.advance(2000);
    expect(peerAddresses).toContain('o:2');
  });

  test('leaves no files behind for a node without a data directory', async () => {
    announcement = announcement && { ...announcement, hasDataDirectory: false };
    announcer.start();
    await clock.advance(1000);
    expect(files()).toEqual({ [ns]: 's:1', [kept]: 's:1 C1' });
    await announcer.stop();
    expect(files()).toEqual({});
  });

  test('announces again after the lease expired or the file was deleted', async () => {
    announcer.start();
    await clock.advance(1000);
    fake.stillFor(60_000);
    await clock.advance(60_000);
    expect(files()).toEqual({ [ns]: 's:1', [kept]: 's:1 C1' });
    boot.transact([], [{ kind: 'delete', path: ns, rev: -1 }], new Set());
    await clock.advance(11_000);
    expect(files()[ns]).toBe('s:1');
  });

  test('writes nothing while the files are up to date', async () => {
    announcer.start();
    await clock.advance(1000);
    const { revision } = boot;
    await clock.advance(60_000);
    expect(boot.revision).toBe(revision);
  });

  test('survives an outage of the boot cluster, and logs its start and end once', async () => {
    isDown = true;
    announcer.start();
    await clock.advance(60_000);
    expect(logLines).toEqual(['cannot announce this node in the boot cluster']);
    isDown = false;
    await clock.advance(1000);
    expect(logLines.at(-1)).toBe('announced in the boot cluster again');
    expect(files()[ns]).toBe('s:1');
  });

  test('deletes the files of former members only on the leader', async () => {
    write(`/ctl/ns/x/${other}`, 'o:1');
    write(`/ctl/kept/x/${other}`, 'o:1 C1');
    announcement = announcement && { ...announcement, memberIds: null };
    announcer.start();
    await clock.advance(20_000);
    expect(Object.keys(files())).toContain(`/ctl/kept/x/${other}`);
    announcement = announcement && { ...announcement, memberIds: new Set([id]) };
    await clock.advance(20_000);
    expect(Object.keys(files()).sort()).toEqual([kept, ns].sort());
  });

  test('reports another cluster with the same name and keeps its files', async () => {
    write(`/ctl/kept/x/${other}`, 'o:1 C2');
    announcer.start();
    await clock.advance(1000);
    expect(logLines).toEqual([
      'another cluster with this name is announced in the boot cluster; stop or rename one of them',
    ]);
    expect(Object.keys(files())).toContain(`/ctl/kept/x/${other}`);
  });
});
