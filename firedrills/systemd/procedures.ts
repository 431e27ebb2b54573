// The procedures of docs/operations, with the commands that an operator types.
import { expect, until } from '../support/wait.ts';
import {
  type Deployment,
  data,
  key,
  memberTimeoutSeconds,
  store,
  systemctl,
  withSettings,
} from './deployment.ts';
import type { Machine } from './machine.ts';

export type Machines = readonly [Machine, Machine, Machine, Machine];
/** Each procedure starts from the state that the previous one left. */
export type Procedures = Readonly<
  Record<string, (cluster: Deployment, machines: Machines) => Promise<void>>
>;

async function startEmpty(...machines: readonly Machine[]): Promise<void> {
  await Promise.all(
    machines.map((machine) =>
      machine.run(`systemctl stop doozerd; rm -rf ${data}; systemctl start doozerd`),
    ),
  );
}

const waitForMember = (cluster: Deployment, machine: Machine, isExpected = (_id: string) => true) =>
  until(
    `a new member at ${machine.address}`,
    20_000,
    async () =>
      (await cluster.members()).some(
        ({ address, node }) => address === machine.address && isExpected(node),
      ) || null,
    500,
  );

/** Chooses the machine with the longest log, as the manual says. Nodes that stop together can differ by an entry. */
async function stopAndChooseSurvivor(...machines: [Machine, ...Machine[]]) {
  await systemctl('stop', ...machines);
  let [survivor] = machines;
  let end = { term: 0, index: 0 };
  for (const machine of machines) {
    const report = await machine.run(`${withSettings} doozerd check --json ${data}`);
    const { last } = JSON.parse(report) as { last: typeof end };
    if ((last.term - end.term || last.index - end.index) > 0) [survivor, end] = [machine, last];
  }
  return { survivor, others: machines.filter((machine) => machine !== survivor) };
}

/** Without a backup, the service runs as a user that systemd allocates. */
export const withoutBackup: Procedures = {
  'first start': (_, [a, b, c]) => systemctl('enable --now', a, b, c),

  'loss of the disk of the node that bootstrapped': async (cluster, [a]) => {
    const { node } = await cluster.member(a);
    await startEmpty(a);
    await waitForMember(cluster, a, (id) => id !== node);
    // The leader may have replaced it already.
    await cluster.run(`doozer kick ${node} || ! doozer members | grep ${node}`);
  },

  'a long outage of one voter, then the loss of another': async (cluster, [, b, c]) => {
    const { node } = await cluster.member(c);
    await systemctl('stop', c);
    const isMarked = () => cluster.run(`doozer get /ctl/node/${node}/state | grep down`);
    await until('the member timeout', 2000 * memberTimeoutSeconds, isMarked, 1000);
    await b.run('systemctl kill --signal KILL doozerd; systemctl stop doozerd');
    await systemctl('start', c);
    await until('a write', 20_000, () => cluster.run('doozer nop'), 500);
    await systemctl('start', b);
  },

  'check of a data directory': async (_, [, , c]) => {
    await systemctl('stop', c);
    const asService = 'setpriv --reuid $(stat -Lc %u /var/lib/doozer)';
    for (const command of ['check', 'new-epoch', 'restore --from /mnt/nas --cluster prod']) {
      const { stderr } = await c.try(`${asService} doozerd ${command} ${data}`);
      expect(stderr.includes('run the command as root'), `${command} names the remedy: ${stderr}`);
    }
    await c.run(`doozerd check ${data}`);
    await systemctl('start', c);
  },

  'a reverted data directory': async (cluster, [, , c]) => {
    const { node } = await cluster.member(c);
    await c.run(`systemctl stop doozerd; cp -a ${data} /root/copy; systemctl start doozerd`);
    await cluster.verify();
    await c.run(`systemctl stop doozerd; rm -r ${data}; mv /root/copy ${data}`);
    await systemctl('start', c);
    await waitForMember(cluster, c, (id) => id !== node);
  },

  grow: async (cluster, [a, b, c, d]) => {
    await systemctl('enable --now', d);
    await cluster.run(`doozer promote -t 60s ${d.address}`);
    cluster.voters = [a, b, c, d];
  },

  shrink: async (cluster, [a, b, c, d]) => {
    await cluster.run(`doozer demote ${d.address}`);
    await d.run(`systemctl stop doozerd; rm -r ${data}`);
    await cluster.run(`doozer kick ${d.address}`);
    cluster.voters = [a, b, c];
  },

  'replacement of a running voter': async (cluster, [a, b, c, d]) => {
    await systemctl('start', d);
    await cluster.run(`doozer promote -t 60s ${d.address} ${(await cluster.member(c)).slot}`);
    await c.run(`systemctl stop doozerd; rm -r ${data}`);
    await cluster.run(`doozer kick ${c.address}`);
    cluster.voters = [a, b, d];
  },

  'move to a new address': async (cluster, [a, b, c, d]) => {
    const { node } = await cluster.member(d);
    await d.run(`systemctl stop doozerd; cp -r ${data} /mnt/nas/moved; rm -r ${data}`);
    await c.run(`mv /mnt/nas/moved ${data}; chown -R --reference=/var/lib/doozer/ ${data}`);
    await systemctl('start', c);
    cluster.voters = [a, b, c];
    await waitForMember(cluster, c, (id) => id === node);
  },

  'loss of the quorum': async (_, [a, b, c]) => {
    const { survivor, others } = await stopAndChooseSurvivor(a, b, c);
    await survivor.run(`${withSettings} doozerd new-epoch ${data}
      ${withSettings} doozerd new-epoch --yes ${data}
      systemctl start doozerd`);
    await startEmpty(...others);
  },
};

/** With a directory as the backup store, the service runs as the user `doozerd`. */
export const withBackup: Procedures = {
  'set-up of the backup': async (_, [a, b, c]) => {
    await a.run(`install -d -o doozerd -g doozerd ${store}
      umask 077; doozer backup init ${key} ${store}`);
    await systemctl('enable --now', a, b, c);
  },

  'recovery of deleted files': async (cluster) => {
    const revision = (await cluster.run('doozer rev')).trim();
    await cluster.run('doozer rm /drill');
    const get = `doozer backup get ${key} --json --at ${revision} ${store} '/drill'`;
    await until('the revision to reach the backup', 10_000, () => cluster.run(`${get} >saved`));
    await cluster.run('doozer backup put <saved');
  },

  'a deleted marker': async (_, [a]) => {
    await a.run(`rm ${store}/doozer-backup; umask 077; doozer backup init ${key} ${store}`);
  },

  'a copy for inspection': async (cluster, [, , , d]) => {
    await d.run(`doozerd restore /tmp/copy --from ${store} ${key} --cluster prod
      systemd-run --unit copy doozerd --cluster prod --data-dir /tmp/copy --listen 127.0.0.1:9046`);
    const read = () => d.run('doozer --address 127.0.0.1:9046 cat /drill');
    const { value } = await until('the copy to start', 20_000, read, 500);
    expect(value === cluster.written, `the copy has "${cluster.written}", not "${value}"`);
    await d.run('systemctl stop copy');
  },

  rollback: async (cluster, [a, b, c]) => {
    const revision = (await cluster.run('doozer rev')).trim();
    await cluster.run('doozer put /drill mistake');
    await systemctl('stop', a, b, c);
    for (const machine of [a, b, c]) await machine.run(`mv ${data} ${data}.old`);
    await a.run(
      `${withSettings} doozerd restore ${data} ${key} --at ${revision} --replace --force`,
    );
    await systemctl('start', a, b, c);
  },

  'loss of the quorum, with a backup': async (_, [a, b, c]) => {
    const { survivor, others } = await stopAndChooseSurvivor(a, b, c);
    await survivor.run(
      `${withSettings} doozerd new-epoch --yes ${key} ${data}; systemctl start doozerd`,
    );
    await startEmpty(...others);
  },

  "the same as the service's user, for a store that root cannot write to": async (_, [a, b, c]) => {
    const { survivor, others } = await stopAndChooseSurvivor(a, b, c);
    await survivor.run(`${withSettings} -p User=doozerd -p DynamicUser=yes -p StateDirectory=doozer \\
      -p ReadWritePaths=/mnt/nas -p LoadCredential=key:/etc/doozer/backup.key \\
      doozerd new-epoch --yes --backup-key '\${CREDENTIALS_DIRECTORY}/key' ${data}
      systemctl start doozerd`);
    await startEmpty(...others);
  },

  'total loss': async (cluster, [a, b, c]) => {
    await cluster.provision([a, b, c]);
    await systemctl('enable --now', a, b, c);
  },

  'total loss, with different addresses': async (cluster, [a, b, c, d]) => {
    await a.destroy();
    cluster.voters = [d, b, c];
    await cluster.provision(cluster.voters);
    await d.run(`${withSettings} doozerd restore ${data} ${key} --replace --force`);
    await systemctl('enable --now', d, b, c);
  },
};
