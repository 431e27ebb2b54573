import type { Reporter } from '../support/reporter.ts';
import { expect } from '../support/wait.ts';
import { formatInitialCluster, type Members, memberName, runOnAll } from './members.ts';

export async function runDebianUnit(members: Members, reporter: Reporter): Promise<void> {
  const [first, second] = members;
  // `systemctl start` returns only when the node has reported that it is ready.
  await runOnAll(
    members,
    (host) => `
useradd --system --home /var/lib/etcd etcd
install -d -o etcd -m 700 /var/lib/etcd
cp $(find /mnt/nas/debian -name etcd.service) /lib/systemd/system
cat /mnt/nas/debian/etc/default/etcd - >/etc/default/etcd <<END
ETCD_NAME="${memberName(host)}"
ETCD_LISTEN_PEER_URLS="http://${host}:2380"
ETCD_LISTEN_CLIENT_URLS="http://${host}:2379,http://localhost:2379"
ETCD_INITIAL_ADVERTISE_PEER_URLS="http://${host}:2380"
ETCD_ADVERTISE_CLIENT_URLS="http://${host}:2379"
ETCD_INITIAL_CLUSTER="${formatInitialCluster(members, 'http')}"
ETCD_INITIAL_CLUSTER_TOKEN="drill"
END
systemctl daemon-reload
systemctl start etcd`,
  );
  const list = await first.run(
    'etcdctl put colour red; etcdctl endpoint health --cluster; etcdctl member list',
  );
  for (const { host } of members) {
    const line = `started, ${memberName(host)}, http://${host}:2380, http://${host}:2379, false`;
    expect(list.includes(line), `the member list has "${line}" (${list})`);
  }
  await runOnAll(members, () => 'systemctl restart etcd');
  expect(
    (await second.run('etcdctl get colour')) === 'colour\nred\n',
    'the key survives a restart',
  );
  await runOnAll(members, () => 'systemctl stop etcd; rm -r /var/lib/etcd');
  reporter.result("Debian's unit starts, reports readiness and restarts on three machines");
}
