import { until } from '../support/wait.ts';
import type { Machine } from '../systemd/machine.ts';
import { release } from './site.ts';

export const ctr = 'ctr --namespace k8s.io';
/** A machine sees the host's cgroup controllers read-only, which runc accepts only in this mode. */
export const runcWithoutCgroups = '/usr/local/bin/runc-without-cgroups';
export const sandboxImage = 'localhost/kubernetes/pause:drill';

const configuration = `version = 2
[plugins."io.containerd.grpc.v1.cri"]
sandbox_image = "${sandboxImage}"
restrict_oom_score_adj = true
disable_cgroup = true
disable_apparmor = true
[plugins."io.containerd.grpc.v1.cri".containerd.runtimes.runc]
runtime_type = "io.containerd.runc.v2"
options = { BinaryName = "${runcWithoutCgroups}" }`;

/** Starts Debian's containerd, and imports the image of the release. */
export async function startContainerd(machine: Machine): Promise<void> {
  await machine.run(`
for file in /mnt/nas/containerd/*.deb; do dpkg -x $file /opt/containerd; done
ln -sf /opt/containerd/usr/*bin/* /usr/local/bin
printf '#!/bin/sh\\nexec runc --rootless=true "$@"\\n' >${runcWithoutCgroups}
chmod +x ${runcWithoutCgroups}
echo 127.0.0.1 localhost >/etc/hosts
rm -f /etc/resolv.conf; touch /etc/resolv.conf
mkdir -p /etc/containerd /var/lib/containerd
cat >/etc/containerd/config.toml <<'END'
${configuration}
END
# The machine's root is an overlay, which cannot contain another one.
mount -t tmpfs tmpfs /var/lib/containerd
systemd-run --quiet --unit containerd -p Delegate=yes -p KillMode=process containerd`);
  await until('containerd', 20_000, () => machine.run(`${ctr} version`), 250);
  await machine.run(`${ctr} images import ${release.imageArchive}`);
}
