import { expect, test } from 'vitest';
import { AddressFollower } from '../../../src/server/daemon/address-follower.ts';
import { FakeClock } from '../../support/fake-clock.ts';
import { lineLogger } from '../../support/line-logger.ts';

const seeds = ['10.0.0.1:1', '10.0.0.2:1', '10.0.0.3:1'];
const peers = seeds.slice(1);
const member = { ip: '10.0.0.1', peers };
const bridge = '172.17.0.1';
const toSubnet = (ip: string): string => ip.replace(/\d+$/, '');

/** Starts a node on a machine that has one interface for each subnet, and no gateway. */
async function boot(ips: string[], { recorded, members = seeds, others = peers, obstacle } = {}) {
  const clock = new FakeClock();
  const log: string[] = [];
  const moves: string[] = [];
  const record = {
    network: recorded,
    recordNetwork: async (network) => {
      record.network = network;
    },
  };
  const follower = await AddressFollower.open({
    listen: '0.0.0.0:1',
    listMembers: async () => members,
    mayChangeFamily: false,
    record,
    machine: {
      own: () => ips,
      findSource: async (target) => ips.find((ip) => toSubnet(ip) === toSubnet(target)) ?? null,
      findInterface: (ip) => (ips.includes(ip) ? toSubnet(ip) : null),
    },
    clock,
    logger: lineLogger(log),
  });
  follower.start({
    listPeers: () => others,
    prepareMove: () => obstacle ?? null,
    onMoved: () => moves.push(follower.address),
  });
  const setIps = (...next: string[]) => ips.splice(0, ips.length, ...next);
  const change = (...next: string[]) => {
    setIps(...next);
    return clock.advance(5000);
  };
  return { follower, record, moves, log, setIps, change };
}

test.each([[[]], [[bridge]], [[bridge, '172.18.0.1']]])(
  'a member that boots with only %j keeps its address until the network arrives',
  async (ips) => {
    const node = await boot([...ips], { recorded: member, members: [] });
    await node.change(...ips);
    expect(node.follower.address).toBe('10.0.0.1:1');
    expect(node.log[0]).toMatch(/waiting.*for the network.*10.0.0.2:1/);
    await node.change(...ips, '10.0.0.1');
    expect([node.moves, node.record.network]).toEqual([[], member]);
  },
);

test.each([
  [[], undefined, '127.0.0.1:1'],
  [[bridge], undefined, `${bridge}:1`],
  [[], member, '10.0.0.1:1'],
])(
  'a node that boots with %j and the record %j connects to no other until it has corrected itself',
  async (ips, recorded, first) => {
    const node = await boot([...ips], { recorded });
    await node.change(...ips);
    expect(node.follower).toMatchObject({ address: first, isOutdated: false });
    node.setIps(...ips, '10.0.0.7');
    expect(node.follower.isOutdated).toBe(true);
    await node.change(...ips, '10.0.0.7');
    expect(node.follower.isOutdated).toBe(false);
    expect([node.moves, node.record.network]).toEqual([['10.0.0.7:1'], { ip: '10.0.0.7', peers }]);
  },
);

test('a running member follows DHCP, but neither an outage nor a further address', async () => {
  const node = await boot([bridge, '10.0.0.1']);
  await node.change('10.0.0.9', bridge, '10.0.0.1');
  await node.change(bridge);
  await node.change();
  expect([node.moves, node.record.network]).toEqual([[], member]);
  await node.change(bridge, '10.0.0.7');
  await node.change(bridge, '10.0.0.9', '10.0.0.7');
  expect(node.moves).toEqual(['10.0.0.7:1']);
});

test('a node whose certificate lacks the new address stays, and says why', async () => {
  const node = await boot(['10.0.0.1'], { obstacle: 'no certificate' });
  await node.change('10.0.0.7');
  expect(node.moves).toEqual([]);
  expect(node.log[0]).toMatch(/^error .*from 10.0.0.1:1 to 10.0.0.7:1: no certificate/);
});

test('a sole node leaves the bridge once its recorded address is back', async () => {
  const node = await boot([bridge], {
    recorded: { ...member, peers: [] },
    members: [],
    others: [],
  });
  await node.change(bridge);
  await node.change(bridge, '10.0.0.1');
  expect(node.moves).toEqual(['10.0.0.1:1']);
});

test('nodes that share a machine run on loopback without a network, and stay there', async () => {
  const online = await boot(['10.0.0.1'], { members: [], others: ['10.0.0.1:2'] });
  await online.change('10.0.0.1');
  const { network: recorded } = online.record;
  const offline = await boot([], { recorded, members: [], others: ['127.0.0.1:2'] });
  await offline.change('10.0.0.1');
  expect(offline.follower.address).toBe('127.0.0.1:1');
});

test('a new node does not guess between two addresses', async () => {
  await expect(boot([bridge, '192.168.0.1'])).rejects.toThrow(
    `the machine has 2: ${bridge}, 192.168.0.1`,
  );
});
