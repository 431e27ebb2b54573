// The faults. Each says which machines it can strike, what it may cost, and how it begins and ends.
import { pause } from '../support/wait.ts';
import type { Host } from './host.ts';
import { productionSubnet, stagingSubnet, type Undo } from './lan.ts';
import { groups } from './machines.ts';
import { sharedMs } from './records.ts';
import { dataDirectory, keepOption, runService, type Site } from './site.ts';

/** The properties of a fault that the dealer and the checks need. */
export type Trait =
  /** Only the link between its two targets fails. */
  | 'link'
  /** It stops the cluster, or needs every server for a procedure. An episode has one at most. */
  | 'cluster-wide'
  /** Its machine loses data. An episode does that to one server at most. */
  | 'erases'
  /** Its machine stops or leaves the network without warning. */
  | 'abrupt'
  /** The cluster forgets the writes since the start of the episode. */
  | 'rewinds'
  /** Servers start with old counters. */
  | 'old-counters'
  /** The cluster forgets everything. */
  | 'founds';

export type Stage = {
  readonly site: Site;
  /** The machines of all targets, and the first of them. */
  readonly hosts: readonly Host[];
  readonly host: Host;
  readonly targets: readonly string[];
  /** Returns the image that was taken of a machine at the start of the episode. */
  readonly getImage: (host: Host) => string;
  /** Adds a step to the end of the fault. The steps run in reverse order. */
  readonly atEnd: (undo: Undo) => void;
};

export type FaultKind = {
  /** The choices of targets. The two of a link or a swap are joined by a colon. */
  readonly targets: readonly string[];
  readonly traits: readonly Trait[];
  readonly needsImage?: true;
  /** Runs while the deployment is still healthy. */
  readonly prepare?: (site: Site) => Promise<unknown>;
  readonly begin: (stage: Stage) => Promise<unknown>;
};

const { all, servers, shops, webs } = groups;
const nodes = [...servers, 'replica'];
/** Nodes and shops appear twice, because they have the most state. */
const machines = [...all, ...servers, ...shops];
const withDisk = [...nodes, ...shops, 'gateway'];
const links = [
  ...[
    'server1:server2',
    'server2:server3',
    'server3:servers',
    'servers:server1',
    'replica:servers',
  ],
  ...[
    'client1:servers',
    'server1:clients',
    'operator:server2',
    'webs:servers',
    'shop1:servers',
    'shops:servers',
  ],
  ...['gateway:servers', 'gateway:web1', 'web2:gateway', 'gateway:shops', 'client2:gateway'],
  ...['servers:store', 'store:server1', 'shops:store'],
];

const onEach = (hosts: readonly Host[], act: (host: Host) => unknown): Promise<unknown> =>
  Promise.all(hosts.map(async (host) => await act(host)));

/** Restarts machines with a mistake in their options, which the end of the fault corrects. */
function misconfigure(
  { atEnd, hosts, site }: Stage,
  change: (host: Host) => void,
): Promise<unknown> {
  return onEach(hosts, (host) => {
    atEnd(() => {
      site.configure(host);
      return host.restart();
    });
    change(host);
    return host.restart();
  });
}

function editCommand(host: Host, edit: (command: string) => string): void {
  for (const [unit, command] of host.units) host.units.set(unit, edit(command));
}

/** Stops the other shop for a while, so that the one with a mistake is next in the queue. */
async function handOver({ host, site }: Stage): Promise<void> {
  if (!shops.includes(host.name)) return;
  const others = site.select('shops').filter((one) => one !== host && one.isOn && !one.isPaused);
  await pause(5000);
  await onEach(others, (other) => other.stop());
  await pause(5000);
  for (const other of others) other.start();
}

const cutPower = ({ hosts }: Stage): Promise<unknown> => onEach(hosts, (host) => host.cutPower());

async function losePower(stage: Stage): Promise<void> {
  await cutPower(stage);
  stage.atEnd(() => onEach(stage.hosts, (host) => host.boot()));
}

async function bootBeforeNetwork(stage: Stage): Promise<void> {
  await cutPower(stage);
  await onEach(stage.hosts, (host) => host.boot({ hasNetwork: false }));
  await pause(15_000);
  await onEach(stage.hosts, (host) => host.connect());
}

async function returnToImage(stage: Stage): Promise<void> {
  await cutPower(stage);
  await onEach(stage.hosts, (host) => host.loadImage(stage.getImage(host)));
  await onEach(stage.hosts, (host) => host.boot());
}

async function addCopies(
  { atEnd, hosts, site }: Stage,
  subnet: string,
  prepare: (copy: Host, original: Host) => unknown,
): Promise<void> {
  const copies: Host[] = [];
  for (const original of hosts) {
    const copy = await site.add(`${original.name}-copy`, subnet);
    atEnd(() => site.remove(copy));
    site.configure(copy);
    await prepare(copy, original);
    copies.push(copy);
  }
  await onEach(copies, (copy) => copy.boot());
}

const bootImages = (subnet: string) => (stage: Stage) =>
  addCopies(stage, subnet, (copy, original) => copy.loadImage(stage.getImage(original)));

const shiftClock = (days: number): FaultKind => ({
  targets: machines,
  traits: [],
  begin: async ({ host }) => {
    host.setClock(days);
    await pause(12_000);
    host.setClock(0);
  },
});

const disturbLink = (how: 'drop' | 'delay', isBothWays: boolean): FaultKind => ({
  targets: links,
  traits: ['link'],
  begin: async ({ atEnd, site, targets }) => {
    const [from = [], to = []] = targets.map((name) => site.select(name));
    atEnd(await site.lan[how](from, to));
    if (isBothWays) atEnd(await site.lan[how](to, from));
  },
});

const fillDisk = async ({ atEnd, host }: Stage): Promise<void> => atEnd(await host.fillDisk());

export const faultKinds = {
  'power-loss': { targets: machines, traits: ['abrupt'], begin: losePower },
  'power-loss-of-all': { targets: ['all'], traits: ['abrupt', 'cluster-wide'], begin: losePower },
  pause: {
    targets: machines,
    traits: ['abrupt'],
    begin: async ({ atEnd, host, site }) => {
      const others = [...site.hosts.values()];
      atEnd(await site.lan.drop(others, [host]));
      atEnd(await site.lan.drop([host], others));
      host.isPaused = true;
      await host.signalAll('SIGSTOP');
      atEnd(() => {
        host.isPaused = false;
        return host.signalAll('SIGCONT');
      });
    },
  },
  'gone-for-good': {
    targets: machines,
    traits: ['erases'],
    begin: async ({ atEnd, host, site }) => {
      await host.shutDown();
      host.isLost = true;
      // Only the operator replaces a server.
      if (!servers.includes(host.name)) atEnd(() => site.replace(host));
    },
  },
  'late-network': { targets: machines, traits: ['abrupt'], begin: bootBeforeNetwork },
  'late-network-of-all': {
    targets: ['all'],
    traits: ['abrupt', 'cluster-wide'],
    begin: bootBeforeNetwork,
  },
  'new-address': {
    targets: machines,
    traits: ['abrupt'],
    begin: ({ host, site }) => {
      host.address = site.leaseAddress();
      return host.connect();
    },
  },
  'swapped-addresses': {
    targets: ['web1:shop1', 'web2:shop2', 'server1:server2', 'server3:replica', 'server2:web1'],
    traits: ['abrupt'],
    begin: async ({ hosts, site }) => {
      const addresses = hosts.map(({ address }) => address);
      await onEach(hosts, ({ port }) => site.lan.unplug(port));
      for (const host of hosts) host.address = addresses.pop() ?? '';
      await onEach(hosts, (host) => host.connect());
    },
  },
  'address-taken': {
    targets: [...webs, ...shops, 'server1'],
    traits: ['abrupt'],
    begin: async (stage) => {
      const { atEnd, host, site } = stage;
      const newcomer = await site.add('payroll');
      await losePower(stage);
      [newcomer.address, host.address] = [host.address, newcomer.address];
      site.configure(newcomer);
      await newcomer.boot();
      atEnd(() => newcomer.shutDown().then(() => site.remove(newcomer)));
    },
  },
  'less-memory': {
    targets: machines,
    traits: ['abrupt'],
    begin: async (stage) => {
      await cutPower(stage);
      await misconfigure(stage, ({ env }) =>
        Object.assign(env, { NODE_OPTIONS: '--max-old-space-size=96' }),
      );
      await stage.host.boot();
    },
  },

  'image-beside': {
    targets: machines,
    traits: [],
    needsImage: true,
    begin: bootImages(productionSubnet),
  },
  'image-elsewhere': {
    targets: [...nodes, ...shops],
    traits: [],
    needsImage: true,
    begin: bootImages(stagingSubnet),
  },
  'image-replaces': {
    targets: machines,
    traits: ['abrupt', 'erases'],
    needsImage: true,
    begin: returnToImage,
  },
  'images-beside': {
    targets: ['servers'],
    traits: ['cluster-wide'],
    needsImage: true,
    begin: bootImages(productionSubnet),
  },
  'images-elsewhere': {
    targets: ['servers:client1'],
    traits: ['cluster-wide', 'old-counters'],
    needsImage: true,
    begin: bootImages(stagingSubnet),
  },
  'images-replace': {
    targets: ['all'],
    traits: ['abrupt', 'cluster-wide', 'old-counters', 'rewinds'],
    needsImage: true,
    begin: returnToImage,
  },

  'clock-ahead': shiftClock(21),
  'clock-behind': shiftClock(-21),

  'disk-full': { targets: withDisk, traits: [], begin: fillDisk },
  'disk-frozen': {
    targets: withDisk,
    traits: [],
    begin: async ({ atEnd, host }) => atEnd(await host.freezeDisk()),
  },
  'disk-unmounted': {
    targets: withDisk,
    traits: ['erases'],
    begin: async ({ atEnd, host }) => {
      await host.shutDown();
      await host.boot({ hasDisk: false });
      atEnd(() => host.shutDown().then(() => host.boot()));
    },
  },

  'link-drops': disturbLink('drop', true),
  'link-drops-one-way': disturbLink('drop', false),
  'link-slow': disturbLink('delay', true),
  'dns-slow': {
    targets: machines,
    traits: [],
    begin: ({ atEnd, host, site }) => {
      site.lan.slowResolvers.add(host);
      atEnd(() => site.lan.slowResolvers.delete(host));
      // A running program resolves few names.
      return host.restart();
    },
  },

  'store-away': {
    targets: ['store'],
    traits: [],
    begin: ({ atEnd, host }) => {
      atEnd(() => host.boot());
      return host.halt();
    },
  },
  'store-full': { targets: ['store'], traits: [], begin: fillDisk },
  'store-rolled-back': {
    targets: ['store'],
    traits: ['erases'],
    needsImage: true,
    begin: returnToImage,
  },
  'store-moves': {
    targets: ['servers'],
    traits: ['cluster-wide'],
    begin: ({ site }) => site.moveStore(),
  },
  'store-shared': {
    targets: ['servers'],
    traits: ['cluster-wide'],
    begin: (stage) => addCopies(stage, stagingSubnet, () => {}),
  },

  // The rollback also takes back a secret, which the applications use until the end of the fault.
  restored: {
    targets: ['servers'],
    traits: ['cluster-wide', 'rewinds'],
    begin: async ({ atEnd, host, hosts, site }) => {
      const revision = (await site.insist('doozer rev')).trim();
      const uri = site.uris.get('web') ?? '';
      const useUri = (text: string) => {
        site.setUri('web', text);
        return onEach(site.select('webs'), (web) => {
          site.configure(web);
          return web.restart();
        });
      };
      await useUri(await site.operate('doozer access renew web --uri', { isLogged: false }));
      atEnd(() => useUri(uri));
      await pause(8000);
      await onEach(hosts, (server) => server.stop());
      await site.emptyNodes(hosts);
      await host.run(
        `doozerd restore --config prod.yaml --data-dir ${dataDirectory} --at ${revision} --replace --force`,
      );
      for (const server of hosts) server.start();
    },
  },
  'founded-again': {
    targets: ['servers:replica'],
    traits: ['cluster-wide', 'founds'],
    begin: async ({ atEnd, hosts, site }) => {
      await onEach(hosts, (node) => node.stop());
      await site.emptyNodes(hosts);
      await site.prepareStore();
      site.oldConfig = null;
      for (const node of hosts) node.start();
      atEnd(async () => {
        await site.createAccounts();
        await onEach(site.select('applications'), (host) => host.restart());
      });
    },
  },
  'half-upgraded': {
    targets: [...nodes, 'gateway', ...webs, ...shops],
    traits: [],
    begin: (stage) =>
      misconfigure(stage, ({ env }) =>
        Object.assign(env, { PATH: stage.site.installCommands('other') }),
      ),
  },
  'at-quota': {
    targets: ['servers'],
    traits: ['cluster-wide'],
    begin: ({ atEnd, site }) => {
      atEnd(() => site.insist('doozer rm -r /ballast'));
      return site.operate(`for size in 1000000 100000 10000; do
        while head -c $size /dev/zero | doozer add /ballast/$size-$((i += 1)) >/dev/null; do :; done; done`);
    },
  },

  'other-options': {
    targets: [...shops, ...shops, ...servers],
    traits: [],
    begin: async (stage) => {
      const edit = (command: string) =>
        command
          .replace(keepOption, '--length 30s')
          .replace('doozerd', 'doozerd --backup false --member-timeout 5s');
      await misconfigure(stage, (host) => editCommand(host, edit));
      await handOver(stage);
    },
  },
  'port-taken': {
    targets: ['webs'],
    traits: [],
    begin: async (stage) => {
      await onEach(stage.hosts, (host) => host.stop());
      const payroll = `env DOOZER_URI="$PAYROLL_URI" ${runService('payroll')}`;
      await misconfigure(stage, (host) => {
        host.env['PAYROLL_URI'] = stage.site.uris.get('payroll') ?? '';
        editCommand(
          host,
          (command) =>
            `sh -c 'until ss -Hlt sport 8080 | grep -q .; do sleep 1; done; exec "$@"' - ${command}`,
        );
        host.units.set('payroll', payroll);
      });
    },
  },
  'old-configuration': {
    targets: servers,
    traits: [],
    prepare: async (site) => site.oldConfig ?? (await site.moveStore()),
    begin: (stage) =>
      misconfigure(stage, (host) => host.write('prod.yaml', stage.site.oldConfig ?? '')),
  },
  'misspelt-path': {
    targets: [...shops, ...servers],
    traits: ['erases'],
    begin: async (stage) => {
      const edit = (command: string) =>
        command
          .replace('bucket/shop', 'bucket/shpo')
          .replace(dataDirectory, `disk/dtaa-${Math.round(sharedMs())}`);
      await misconfigure(stage, (host) => editCommand(host, edit));
      await handOver(stage);
    },
  },
  'misspelt-setting': {
    targets: nodes,
    traits: [],
    begin: (stage) =>
      misconfigure(stage, (host) =>
        host.write('prod.yaml', stage.site.config.replace('min-voters:', 'min-votes:')),
      ),
  },
  'pasted-secret': {
    targets: nodes,
    traits: [],
    begin: (stage) =>
      misconfigure(stage, (host) =>
        host.write('prod.yaml', stage.site.config.replace(/^secret:/m, 'secret-file:')),
      ),
  },
} as const satisfies Record<string, FaultKind>;

export type FaultName = keyof typeof faultKinds;
