// `--force-new-cluster` starts a new epoch. etcd repeats that at every start, which splits a cluster
// that has grown again. Here the flag acts once, until the node has started without it.
import { existsSync } from 'node:fs';
import { rm } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { createDirectories } from '../../io/directories/index.ts';
import type { DaemonOptions } from '../../server/daemon/index.ts';
import { describeLostValue } from '../node-settings/lost-values.ts';
import type { EtcdDataDirectory } from './data-directory.ts';
import type { Warn } from './given.ts';
import { createMarker } from './sync.ts';

const getMarkerPath = ({ memberDirectory }: EtcdDataDirectory): string =>
  join(memberDirectory, 'forced');

/** @throws ClusterError if the other members may have a quorum, or the backup has later data. */
export async function forceNewCluster(
  directory: EtcdDataDirectory,
  { backup, secrets, tls }: DaemonOptions,
  warn: Warn,
): Promise<void> {
  const marker = getMarkerPath(directory);
  if (existsSync(marker))
    return warn(
      `ignoring --force-new-cluster, which the previous start also had; remove the flag, or delete "${marker}" to force a new cluster again`,
    );
  if ((directory.restoredPeerUrls?.length ?? 0) > 1)
    warn(
      'ignoring --force-new-cluster: the snapshot was restored for several members; to run alone, restore it with only this member in --initial-cluster',
    );
  if (directory.hasDoozerData && directory.restoredPeerUrls === undefined) {
    const { newEpoch } = await import('../../server/daemon/index.ts');
    const { otherMembers, plan } = await newEpoch(directory.doozerDataPath, {
      isConfirmed: true,
      remedy: 'start doozer-etcd with --force-new-cluster',
      allowsRunningMinority: true,
      logFormat: 'etcd-json',
      secret: secrets.rw,
      tls: tls !== null && 'certFile' in tls ? tls : null,
      backup: backup ?? null,
    });
    for (const { address, responderDescription } of otherMembers)
      if (responderDescription !== null)
        warn(
          `the former member at ${address} still runs; stop it, or it forms a second cluster if others return`,
        );
    for (const lost of plan.lostValues) warn(describeLostValue(lost));
    const loss = plan.hasAllAcknowledgedWrites
      ? ''
      : ', and lacks any writes that only the others had';
    warn(
      `this node is now the only member${loss}; add others with "etcdctl member add" and empty data directories`,
    );
  }
  // The node does not run yet, so a crash before this only repeats the step for a sole member.
  createDirectories(dirname(marker), 0o700);
  createMarker(marker);
}

export const allowForcingAgain = (directory: EtcdDataDirectory): Promise<void> =>
  rm(getMarkerPath(directory), { force: true });
