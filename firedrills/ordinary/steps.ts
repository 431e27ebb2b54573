// The routine work, as the manual describes it. Each step runs once, and in any order after `upgrade`.
import { join } from 'node:path';
import { quoteForShell } from '../../src/base/index.ts';
import type { Host } from '../combined/host.ts';
import { followLines } from '../combined/records.ts';
import { expect, pause, poll } from '../support/wait.ts';
import { type Deployment, runUnregistered, runWeb, toAddress } from './deployment.ts';

type Step = (deployment: Deployment) => Promise<void>;

/** How long a volume is frozen for its snapshot. */
const snapshotMs = 3000;

async function reboot(host: Host): Promise<void> {
  await host.shutDown();
  await pause(3000);
  await host.boot();
}

const restart = (host: Host): Promise<void> => host.restart();

async function cycleNodes(deployment: Deployment, cycle: (host: Host) => unknown): Promise<void> {
  for (const host of [...(await deployment.listServers()), ...deployment.list('replica')]) {
    deployment.servicedNode = host;
    await cycle(host);
    await deployment.waitUntilHealthy();
  }
  deployment.servicedNode = null;
}

async function cycleGateways(
  deployment: Deployment,
  cycle: (host: Host) => unknown,
): Promise<void> {
  for (const host of deployment.list('gateway')) {
    await cycle(host);
    await deployment.waitForGateways();
  }
}

async function cycleWebs(deployment: Deployment, cycle: (host: Host) => unknown): Promise<void> {
  for (const host of deployment.list('web')) {
    await cycle(host);
    await deployment.visitors.waitFor(new RegExp(`^web \\S+ ${host.name}$`));
  }
}

function editUnit(host: Host, unit: string, pattern: RegExp, replacement: string): void {
  const command = host.units.get(unit) ?? '';
  expect(pattern.test(command), `"${command}" matches ${pattern}`);
  host.units.set(
    unit,
    command.replace(pattern, () => replacement),
  );
}

async function removeUnit(host: Host, unit: string): Promise<void> {
  host.units.delete(unit);
  await host.stop([unit]);
}

const addAccount = (deployment: Deployment, name: string): Promise<string> =>
  deployment.operate(
    `doozer access add ${name} --write /service/${name} --write /run/${name} --uri`,
  );

/** Starts a unit, and waits until its log says that `name` is registered and passes its check. */
async function startUnit(host: Host, unit: string, name: string, command: string): Promise<void> {
  const read = followLines(host.logFile);
  read();
  host.units.set(unit, command);
  host.start();
  let log = '';
  await poll(`${name} on ${host.name}`, () => {
    log += read().join('\n');
    const isWaiting = /not ready|is failing/.test(log) && !log.includes(`${name} is healthy`);
    return log.includes(`${name} is registered`) && !isWaiting;
  });
}

function startService(
  host: Host,
  { name, port, uri }: { name: string; port: number; uri: string },
): Promise<void> {
  host.env[`URI_${name}`] = uri;
  return startUnit(host, name, name, `env DOOZER_URI="$URI_${name}" ${runWeb(name, 'v1', port)}`);
}

/** Routes NAME.example to the first service, and calls it until the returned function is called. */
async function publish(
  deployment: Deployment,
  ...services: [string, ...string[]]
): Promise<() => Promise<unknown>> {
  const [name] = services;
  const host = `${name}.example`;
  await deployment.operate(`doozer route ${host} ${name}`);
  const stop = deployment.visitors.call({ name, host, services, everyMs: 300 });
  await deployment.visitors.waitFor(new RegExp(`^${name} `));
  return stop;
}

async function handOver(deployment: Deployment): Promise<void> {
  const { holder, standby } = await deployment.findShops();
  await holder.stop();
  await deployment.visitors.waitFor(new RegExp(`^shop \\S+ ${standby.name}$`));
  holder.start();
  await deployment.waitForShop();
}

/** Follows "Changing the options". `prepare` runs while the shop is stopped. */
async function changeShopOptions(
  deployment: Deployment,
  options: string,
  prepare: (holder: Host) => unknown = () => {},
): Promise<void> {
  const { holder, standby } = await deployment.findShops();
  await standby.stop();
  await holder.stop();
  await prepare(holder);
  for (const host of [holder, standby])
    editUnit(host, 'shop', /--(keep|save) .*(?= shop -- )/, options);
  holder.start();
  await deployment.visitors.waitFor(/^shop /);
  standby.start();
  await deployment.waitForShop();
}

async function dismiss(deployment: Deployment, host: Host): Promise<void> {
  deployment.servicedNode = host;
  await host.stop();
  await deployment.operate(`doozer kick ${toAddress(host)}`);
  deployment.servicedNode = null;
  await deployment.site.remove(host);
  await deployment.waitUntilHealthy();
}

async function addServer(deployment: Deployment, name: string): Promise<Host> {
  const host = await deployment.addMachine(name);
  await deployment.waitUntilHealthy();
  return host;
}

export const steps = {
  upgrade: async (deployment) => {
    const upgrade = async (host: Host): Promise<void> => {
      await host.stop();
      deployment.onUpgrade();
      deployment.outdated.delete(host);
      delete host.env['PATH'];
      host.start();
    };
    await upgrade(deployment.site.host('operator'));
    await cycleNodes(deployment, upgrade);
    await cycleGateways(deployment, upgrade);
    await cycleWebs(deployment, upgrade);
    const { holder, standby } = await deployment.findShops();
    for (const host of [standby, holder]) {
      await upgrade(host);
      await deployment.waitForShop();
    }
    await deployment.operate('doozer finish-upgrade');
  },
  idle: () => pause(15_000),

  'restart-web': async (deployment) => void (await deployment.operate('doozer run --restart web')),
  'deploy-in-turn': (deployment) =>
    cycleWebs(deployment, async (host) => {
      const [unit = ''] = host.units.keys();
      editUnit(host, unit, / v\d /, ' v2 ');
      await host.restart();
    }),
  'deploy-blue-green': async (deployment) => {
    await deployment.operate('doozer route --tag blue web.example web');
    const green = runWeb('web', 'v3', 8081, '--tag green --state green');
    await Promise.all(deployment.list('web').map((host) => startUnit(host, 'green', 'web', green)));
    await deployment.operate('doozer route --tag green web.example web');
    await deployment.visitors.waitFor(/^web v3 /);
    await Promise.all(deployment.list('web').map((host) => removeUnit(host, 'web')));
  },
  'rename-service': async (deployment) => {
    const host = deployment.site.host('web2');
    const start = async (name: string, port: number) =>
      startService(host, { name, port, uri: await addAccount(deployment, name) });
    await start('blog', 8082);
    const stopCalls = await publish(deployment, 'blog', 'journal');
    await start('journal', 8083);
    await deployment.operate('doozer route blog.example journal');
    await removeUnit(host, 'blog');
    host.units.set('preview', runUnregistered('preview', 'v1', 8082));
    host.start();
    await pause(4000);
    await stopCalls();
    await deployment.operate('doozer route --remove blog.example');
    for (const unit of ['journal', 'preview']) await removeUnit(host, unit);
  },
  // One gateway sees the service stop, and the other is rebooting. Visitors still have its link.
  'retire-service': async (deployment) => {
    const [host, gateway] = deployment.site.select('web1', 'gateway2') as [Host, Host];
    const uri = await addAccount(deployment, 'sale');
    await startService(host, { name: 'sale', port: 8084, uri });
    const stopCalls = await publish(deployment, 'sale');
    await gateway.shutDown();
    await removeUnit(host, 'sale');
    host.units.set('admin', runUnregistered('admin', 'v1', 8084));
    host.start();
    await gateway.boot();
    await deployment.waitForGateways();
    await pause(7000);
    await deployment.operate('doozer route --remove sale.example');
    await stopCalls();
    await removeUnit(host, 'admin');
  },
  'restart-shop': async (deployment) => {
    await deployment.operate('doozer run --restart shop');
    await deployment.waitForShop();
  },
  'hand-over-shop': handOver,
  'change-shop-options': async (deployment) => {
    const copy = quoteForShell(join(deployment.sharedDirectory, 'saved-shop.db'));
    const save = `sqlite3 disk/shop/shop.db '.timeout 5000' '.backup disk/copy.db' && cp disk/copy.db ${copy}`;
    const load = `mkdir -p disk/shop && cp ${copy} disk/shop/shop.db`;
    const commands = `--save ${quoteForShell(save)} --load ${quoteForShell(load)}`;
    await changeShopOptions(deployment, commands, (holder) => holder.run(save));
    await handOver(deployment);
    await changeShopOptions(deployment, '--keep disk/shop=s3://bucket/shop-2');
  },

  'restart-nodes': (deployment) => cycleNodes(deployment, restart),
  'reboot-nodes': (deployment) => cycleNodes(deployment, reboot),
  'restart-gateways': (deployment) => cycleGateways(deployment, restart),
  'add-and-remove-node': async (deployment) => {
    const host = await addServer(deployment, 'server4');
    await deployment.operate(`doozer promote ${toAddress(host)}`);
    await deployment.waitUntilHealthy();
    await deployment.operate(`doozer demote ${toAddress(host)}`);
    await dismiss(deployment, host);
  },
  'replace-leader': async (deployment) => {
    const old = (await deployment.listServers()).at(-1) as Host;
    const host = await addServer(deployment, 'server5');
    const { members } = await deployment.waitUntilHealthy();
    const slot = members.find(({ address }) => address === toAddress(old))?.slot;
    await deployment.operate(`doozer promote ${toAddress(host)} ${slot}`);
    await dismiss(deployment, old);
  },
  'snapshot-volumes': async (deployment) => {
    const { holder } = await deployment.findShops();
    for (const host of [...(await deployment.listServers()), holder]) {
      deployment.servicedNode = host;
      const thaw = await host.freezeDisk();
      await pause(snapshotMs);
      await thaw();
      await deployment.waitUntilHealthy();
    }
    deployment.servicedNode = null;
  },

  'change-document': async (deployment) => {
    const read = followLines(deployment.site.recordsFile);
    const changes = [
      ['set /app/config.yaml edition 1', 1],
      ['rollback /app/config.yaml', 0],
    ] as const;
    for (const [change, edition] of changes) {
      read();
      await deployment.operate(`doozer config ${change} --min-programs 2`);
      let count = 0;
      await poll(`edition ${edition} in both clients`, () => {
        count += read().filter((line) => line.includes(`"edition":${edition},`)).length;
        return count === 2;
      });
    }
  },
  'undo-deletion': async (deployment) => {
    const restored = await deployment.operate(`doozer put /app/prices/tea 3 >/dev/null
      before=$(doozer rev); doozer rm -r /app/prices >/dev/null
      doozer undo /app/prices --to $before --yes >/dev/null
      doozer get /app/prices/tea`);
    expect(restored === '3', `the undo restores "3", not "${restored}"`);
  },
  'read-backup': async (deployment) => {
    await deployment.operate('doozer put /app/motto old');
    await pause(2000);
    const time = new Date().toISOString();
    await pause(2000);
    await deployment.operate('doozer put /app/motto new');
    const read = (options: string) =>
      deployment.operate(`doozer backup get ${options} ${deployment.site.store} /app/motto`);
    await poll('the backup of the latest write', async () => (await read('')) === 'new');
    const motto = await read(`--at ${time}`);
    expect(motto === 'old', `the backup has "old" at ${time}, not "${motto}"`);
  },

  'rotate-account': async (deployment) => {
    const hosts = deployment.list('web');
    const service = { name: 'mail', port: 8085, uri: await addAccount(deployment, 'mail') };
    for (const host of hosts) await startService(host, service);
    const stopCalls = await publish(deployment, 'mail');
    const uri = await deployment.operate('doozer access renew mail --uri');
    for (const host of hosts) {
      await host.stop(['mail']);
      await startService(host, { ...service, uri });
    }
    // Without --force, the operator would have to wait for ten minutes.
    await deployment.operate('doozer access drop-old mail --force');
    await pause(3000);
    await stopCalls();
    await deployment.operate('doozer route --remove mail.example');
    await Promise.all(hosts.map((host) => removeUnit(host, 'mail')));
    await deployment.operate('doozer access remove mail');
  },
  'renew-certificate': async (deployment) => {
    const { serials } = deployment.visitors;
    await poll('a response of each gateway', () => serials.size === 2);
    const [old] = serials.values();
    deployment.issueCertificate();
    await poll('the new certificate', () => [...serials.values()].every((one) => one !== old));
  },
} as const satisfies Record<string, Step>;

export type StepName = keyof typeof steps;
export const stepNames = Object.keys(steps) as StepName[];
