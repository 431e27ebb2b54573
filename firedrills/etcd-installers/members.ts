import type { Machine } from '../systemd/machine.ts';

export type Members = readonly [Machine, Machine, Machine];

export const memberName = (host: string): string => `etcd-${host.split('.').at(-1)}`;

export const formatInitialCluster = (members: Members, scheme: string): string =>
  members.map(({ host }) => `${memberName(host)}=${scheme}://${host}:2380`).join();

export const runOnAll = (members: Members, script: (host: string) => string): Promise<string[]> =>
  Promise.all(members.map((machine) => machine.run(script(machine.host))));
