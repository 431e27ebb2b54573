// The faults of machines and their network, after which the cluster must recover without an operator.
import type { Network } from '../support/network.ts';
import type { Reporter } from '../support/reporter.ts';
import { expect, until } from '../support/wait.ts';
import type { Site } from './site.ts';

/** Where DHCP puts the fourth server. */
export const movedHost = 40;

/**
 * Cuts the power of servers 1, 2 and 4, which then boot before their network: the first without a
 * carrier, and the others without an address, of which the last has only a container bridge.
 */
export async function cutPower(site: Site, network: Network, config: string): Promise<void> {
  const machines = [1, 2, 4];
  for (const machine of machines) network.killProcesses(machine - 1);
  network.setCarrier(0, false);
  network.setHost(1, null);
  network.setHost(3, null);
  network.addContainerBridge(3);
  const servers = machines.map((machine) => site.startServer(machine, config));
  // A server appends to the log of its earlier runs.
  const offsets = servers.map(({ output }) => output.length);
  const listLogs = () => servers.map(({ output }, i) => output.slice(offsets[i]));
  const isWaiting = () => listLogs().every((log) => log.includes('for the network')) || null;
  await until('the servers to wait for the network', 60_000, isWaiting, 250);
  const guesses = listLogs()
    .join()
    .match(/"address":"(127|172)\.[^"]*"/g);
  expect(guesses === null, `no server uses a guess: ${guesses}`);
  network.setCarrier(0, true);
  network.setHost(1, 2);
  network.setHost(3, 4);
}

/**
 * Cuts off a machine whose client watches a file that keeps changing. Returns a function that waits
 * until the first server has closed that connection.
 */
export async function loseWatcher(
  site: Site,
  network: Network,
  { machine, secret }: { readonly machine: number; readonly secret: string },
  reporter: Reporter,
): Promise<() => Promise<void>> {
  const [server, client] = [network.hosts[0], network.hosts[machine - 1]];
  site.write(machine, 'ca.pem', site.read('operator', 'ca.pem'));
  const env = { DOOZER_URI: `doozers:?ca=${server}&tlsca=ca.pem&sk=${secret}` };
  await site.run(machine, 'doozer watch /shop/count >events 2>errors &', env);
  await until('the first event', 30_000, () => site.read(machine, 'events') || null, 250);
  const listSockets = () => site.run(1, `ss -Htn state established dst ${client}`);
  expect((await listSockets()) !== '', `the watcher is connected to ${server}`);
  network.setCarrier(machine - 1, false);
  site.lose(machine);
  return async () => {
    const isClosed = async () => (await listSockets()) === '' || null;
    await until('the connection of the lost watcher to end', 90_000, isClosed, 1000);
    network.setCarrier(machine - 1, true);
    reporter.result('a server closed the connection of a watcher whose machine was lost');
  };
}
