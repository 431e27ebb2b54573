// The drill reaches no registry, so it builds the images of the control plane from their programs.
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { release, type Site } from '../artefacts/site.ts';
import { findOrInstallKubernetes } from '../kubernetes/programs.ts';
import { top } from '../support/processes.ts';
import type { Reporter } from '../support/reporter.ts';

export const oldRelease = '1.33';
export const newRelease = '1.34';
export const repository = 'localhost/kubernetes';

type WriteOciArchive = (
  file: string,
  image: { architecture: string; config: object; name: string; root: string },
) => void;

/**
 * Fills /mnt/nas/RELEASE with `bin`, for the machine, and `image.tar`. That one image has every program
 * of the control plane and the real etcd, and its default command serves as the pause container.
 */
export async function prepareKubernetes(site: Site, reporter: Reporter): Promise<void> {
  const tool = pathToFileURL(join(top, 'tools', 'release', 'oci.mjs')).href;
  const { writeOciArchive }: { writeOciArchive: WriteOciArchive } = await import(tool);
  await site.prepare(`
    mkdir etcd; cd etcd
    '${join(top, 'tools', 'lib', 'apt-sid.sh')}' "$PWD/apt" download etcd-server etcd-client
    for file in *.deb; do dpkg-deb -x $file .; done`);
  for (const name of [oldRelease, newRelease]) {
    const PATH = findOrInstallKubernetes(reporter, { release: name, needsKubelet: true });
    await site.prepare(
      `mkdir -p ${name}/bin ${name}/root/bin ${name}/root/tmp; cd ${name}
      cp $(type -P kubeadm kubectl kubelet) ../etcd/usr/bin/etcd?tl bin
      cp $(type -P kube-{apiserver,controller-manager,scheduler} sleep) ../etcd/usr/bin/etcd root/bin
      cp --parents --dereference $(ldd root/bin/* | grep -oP '\\s\\K/\\S+' | sort -u) root`,
      { PATH },
    );
    writeOciArchive(join(site.nas, name, 'image.tar'), {
      architecture: release.architecture,
      config: { Cmd: ['sleep', 'infinity'], Env: ['PATH=/bin'] },
      name: `${repository}/all:${name}`,
      root: join(site.nas, name, 'root'),
    });
  }
}
