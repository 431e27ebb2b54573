// `doozer etcd import`: verifies a snapshot, checks the limits, and writes it in chunks.

import {
  checkCluster,
  checkLimits,
  ImportCommands,
  ImportRejected,
  SnapshotFile,
  toImportedAuth,
  toProgress,
  writeSnapshot,
} from '../../../agent/mirror/index.ts';
import { ClusterError, formatByteSize, formatCount, limits } from '../../../base/index.ts';
import { etcdDirectory } from '../../../core/paths/index.ts';
import {
  EtcdSnapshotReader,
  isAuthWithheld,
  SnapshotFileError,
  type SnapshotSummary,
} from '../../../protocol/etcd/index.ts';
import { CliError, status } from '../../kit/output/cli-error.ts';
import { withProgress } from '../../kit/output/progress.ts';
import type { CommandContext } from '../subcommand.ts';
import type { EtcdContext } from './options.ts';

const consequences = {
  none: { effect: 'none' },
  begun: {
    effect: 'unknown',
    explanation: 'The etcd API is unavailable until an import completes. Run the command again.',
  },
  finishing: {
    effect: 'unknown',
    explanation:
      'The import may be complete. Run the command again: if it reports that the cluster already has keys, it is.',
  },
} as const;

export async function importSnapshot(context: EtcdContext, path: string): Promise<void> {
  let file: SnapshotFile | undefined;
  let commands: ImportCommands | undefined;
  try {
    const opened = new SnapshotFile(path);
    file = opened;
    const reader = new EtcdSnapshotReader(opened);
    const result = await withProgress(context.terminal, async (show) => {
      const progress = toProgress(show);
      if (!context.options.skipHashCheck) opened.verifyHash(progress('verifying', opened.size));
      const snapshot = reader.readSummary({
        onProgress: (count) => show(() => `${count} changes read`),
      });
      const size = checkLimits(snapshot, progress('checking', snapshot.keyCount));
      const { skipUsers = false } = context.options;
      const lacksUsers = isAuthWithheld(snapshot.auth);
      const auth = skipUsers || lacksUsers ? null : toImportedAuth(snapshot.auth);

      const client = await context.connect();
      if (lacksUsers && !skipUsers && (await client.admin.health()).anonymousAccess !== 'none')
        throw new SnapshotFileError(
          'an account has saved it from a protected cluster, so it has no users, and any client could read its keys here; first give the nodes a secret, without --anonymous-read, or add --skip-users to accept that',
        );
      // The keys of an unfinished import count as used memory until `begin` has removed them.
      const hasKeys = (await client.stat(etcdDirectory)) !== null;
      await checkCluster(client, size, hasKeys ? { bytes: 0, valueBytes: 0 } : null);
      commands = new ImportCommands(client);
      if (auth !== null) await commands.checkUsersAllowed(auth);
      await commands.begin();
      if (hasKeys) await checkCluster(client, size);

      const expiredKeys = await writeSnapshot(commands, snapshot, progress);
      opened.verifyUnchanged();
      return {
        snapshot,
        size,
        expiredKeys,
        hasUsers: auth !== null,
        revision: await commands.finish(snapshot.revision, auth),
      };
    });
    commands = undefined;
    await report(context, result.snapshot, result);
    if (result.size.oversizedKeyCount > 0)
      context.printNotice(
        `warning: to write ${formatCount(result.size.oversizedKeyCount, 'value')} of more than ${formatByteSize(limits.etcdRequestBytesMax)} again, the nodes need --etcd-max-request-size, or --max-request-bytes for doozer-etcd`,
      );
  } catch (error) {
    const state = commands?.state ?? 'none';
    const isOwn = error instanceof SnapshotFileError || error instanceof ImportRejected;
    if (!isOwn && !(error instanceof ClusterError && state !== 'none')) throw error;
    const line = `doozer: cannot import ${path}: ${error.message}`;
    throw new CliError(line, status.failed, consequences[state]);
  } finally {
    file?.close();
  }
}

async function report(
  { print }: CommandContext,
  { keyCount, leases, revision: sourceRevision, auth }: SnapshotSummary,
  { expiredKeys, revision, hasUsers }: { expiredKeys: number; revision: number; hasUsers: boolean },
): Promise<void> {
  const keys = keyCount - expiredKeys;
  const lines = [
    `imported ${formatCount(keys, 'key')} and ${formatCount(leases.length, 'lease')} from revision ${sourceRevision}; the revision is now ${revision}`,
  ];
  if (expiredKeys > 0)
    lines.push(`skipped ${formatCount(expiredKeys, 'key')} whose lease expired during the import`);
  const list = (names: readonly string[]): string =>
    names.map((name) => JSON.stringify(name)).join(', ');
  const [users = [], roles = []] = [auth.users, auth.roles].map((all) =>
    all.map(({ name }) => name),
  );
  if (hasUsers) {
    lines.push(
      `imported ${formatCount(users.length, 'user')} and ${formatCount(roles.length, 'role')}${auth.isEnabled ? '; authentication is enabled' : ''}`,
    );
  } else {
    if (users.length > 0) lines.push(`users not imported: ${list(users)}`);
    if (roles.length > 0) lines.push(`roles not imported: ${list(roles)}`);
    if (users.length + roles.length > 0)
      lines.push('create their replacements with "doozer access"');
  }
  const json = {
    keys,
    leases: leases.length,
    expiredKeys,
    sourceRevision,
    revision,
    users,
    roles,
    usersImported: hasUsers,
  };
  await print(`${lines.join('\n')}\n`, json);
}
