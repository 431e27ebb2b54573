import { expect, test } from 'vitest';
import { unknownOwnAddresses } from '../../src/client/services/instance-address.ts';
import { followOwnAddress, listReachableAddresses } from '../../src/io/addresses/index.ts';
import { collectWarnings } from './warnings.ts';
import { opened } from './world.ts';

async function registerOn(hosts: string[], instance) {
  const listReachable = (address) => listReachableAddresses(address, [], hosts);
  const follow = (address) => followOwnAddress(address, listReachable);
  const ownAddresses = { listReachable, follow, identify: () => undefined };
  const { client, world } = await opened(1, {}, 1, { ownAddresses });
  const registration = await client.register('web', instance);
  const readAddress = async () => (await client.getJson(`/service/web/${registration.id}`)).address;
  return { registration, readAddress, world };
}

test.each([
  [{ address: '0.0.0.0:3000' }, '10.0.0.5:3000'],
  [{ address: '[::]:3000' }, '10.0.0.5:3000'],
  [{ address: '[0:0:0:0:0:0:0:0]:3000' }, '10.0.0.5:3000'],
  [{ address: ':::3000' }, '10.0.0.5:3000'],
  [{ port: 3000 }, '10.0.0.5:3000'],
  [{ port: '3000' }, '10.0.0.5:3000'],
  [{ address: '::', family: 'IPv6', port: 3000 }, '10.0.0.5:3000'],
  [{ address: '127.0.0.1', family: 'IPv4', port: 3000 }, '127.0.0.1:3000'],
  [{ address: 'fd00::7', port: 3000 }, '[fd00::7]:3000'],
  [{ address: '10.0.0.7:80', port: 3000 }, '10.0.0.7:80'],
])('registers %j as %s', async (instance, address) => {
  const warnings = collectWarnings();
  const { registration, readAddress } = await registerOn(['10.0.0.5'], instance);
  expect(warnings).toEqual([]);
  expect(await readAddress()).toBe(address);
  expect(registration.id).toBe(address.replace(/\W+/g, '-').replace(/^-/, ''));
});

test.each([
  [{}, /needs a "port", or an "address"/],
  [null, /needs a "port", or an "address"/],
  [{ host: '10.0.0.9', port: 80 }, /did you mean "address"/],
  [{ port: 0 }, /not 0; pass server.address\(\) once the server is listening/],
  [{ port: 70_000 }, /from 1 to 65535, not 70000/],
  [{ address: '0.0.0.0' }, /"0.0.0.0" is not a valid instance address/],
  [{ address: 'localhost', port: 80 }, /"localhost" is not a valid instance address/],
])('rejects %j', async (instance, message) => {
  await expect(registerOn(['10.0.0.5'], instance)).rejects.toThrow(message);
});

test('takes options from getters', async () => {
  const instance = Object.create({ address: '0.0.0.0:1', id: 'mine' });
  expect((await registerOn(['10.0.0.5'], instance)).registration.id).toBe('mine');
});

test('move resolves a wildcard too', async () => {
  const { registration, readAddress, world } = await registerOn(['10.0.0.5'], { port: 1 });
  registration.move('[::]:2');
  await world.settle();
  expect(await readAddress()).toBe('10.0.0.5:2');
});

test('with several addresses, a port alone and a wildcard are rejected', async () => {
  const hosts = ['10.0.0.5', '172.17.0.1'];
  const choice = /pass one of them as "address": 10.0.0.5:80, 172.17.0.1:80$/;
  await expect(registerOn(hosts, { port: 80 })).rejects.toThrow(choice);
  await expect(registerOn(hosts, { address: '0.0.0.0:80' })).rejects.toThrow(choice);
});

test('follows the machine to a new address, but not to loopback or a bridge', async () => {
  const hosts = [];
  const { readAddress, world } = await registerOn(hosts, { port: 3000 });
  const changeTo = async (...next) => {
    hosts.splice(0, hosts.length, ...next);
    await world.clock.advance(5000);
    return readAddress();
  };
  expect(await changeTo()).toBe('127.0.0.1:3000');
  expect(await changeTo('10.0.0.5')).toBe('10.0.0.5:3000');
  expect(await changeTo()).toBe('10.0.0.5:3000');
  expect(await changeTo('10.0.0.5', '172.17.0.1')).toBe('10.0.0.5:3000');
  expect(await changeTo('172.17.0.1')).toBe('10.0.0.5:3000');
  expect(await changeTo('10.0.0.9', '172.17.0.1')).toBe('10.0.0.9:3000');
});

test('records that the machine has lost a fixed address, until it has it again', async () => {
  let machine: string | undefined = 'm';
  const ownAddresses = { ...unknownOwnAddresses, identify: () => machine };
  const { client, world } = await opened(1, {}, 1, { ownAddresses });
  const { id } = await client.register('web', { address: '10.0.0.5:80' });
  const recorded = [];
  for (machine of [undefined, 'm']) {
    await world.clock.advance(5000);
    recorded.push((await client.getJson(`/service/web/${id}`)).machine);
  }
  expect(recorded).toEqual(['former', 'm']);
});
