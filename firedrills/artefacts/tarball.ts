import { cpSync } from 'node:fs';
import { join } from 'node:path';
import { top } from '../support/processes.ts';
import type { Reporter } from '../support/reporter.ts';
import { expect } from '../support/wait.ts';
import type { Machine } from '../systemd/machine.ts';
import { release, type Site } from './site.ts';

const tree = '/srv/any place';
const drillMsMax = 5 * 60_000;

export async function testTarball(site: Site, machine: Machine, reporter: Reporter): Promise<void> {
  const { stdout: found } = await machine.try('command -v node nodejs');
  expect(found === '', `the machine has no Node (${found})`);
  await machine.run(`
    mkdir '${tree}'
    tar -xzf ${release.tarball} --strip-components 1 -C '${tree}'
    ln -s '${tree}'/bin/{doozer,doozerd} /usr/local/bin
    ln -s '${tree}/bin/doozer-etcd' /usr/local/bin/etcd
    systemd-run --quiet --unit etcd -p Type=notify -p DynamicUser=yes -p StateDirectory=etcd \\
      etcd --data-dir /var/lib/etcd/data`);
  const put = `fetch("http://127.0.0.1:2379/v3/kv/put", { method: "POST", body: JSON.stringify({ key: btoa("/colour"), value: btoa("red") }) })`;
  await machine.run(`'${tree}/runtime/bin/node' -e '${put}'`);
  const value = await machine.run('doozer --address 127.0.0.1:2380 get /etcd/colour=');
  expect(value === 'red', `the key has the value "red", not "${value}"`);
  await machine.run('systemctl stop etcd');
  reporter.result('the launchers work through links, and etcd notifies systemd as another user');

  // The drill starts the programs of the tree that it is in, with the Node that runs it.
  for (const name of ['firedrills', 'sim', 'src'])
    cpSync(join(top, name), join(site.nas, 'drills', name), { recursive: true });
  // The drill's own code needs the packages that the programs have bundled. The programs must not see them.
  await site.prepare('cp -rH "$PACKAGES" node_modules', { PACKAGES: join(top, 'node_modules') });
  await machine.run(
    `cd '${tree}'; cp -r /mnt/nas/drills/* .
    for name in firedrills sim src; do ln -s /mnt/nas/node_modules $name; done
    runtime/bin/node firedrills/run.ts node-failure`,
    drillMsMax,
  );
  reporter.result('the drill node-failure passes with the tarball, on a machine without Node');
}
