// The rules by which earlier behaviour versions treat the commands that they lack.
// The texts are hashed into the state digest, and must not change.
import { noLease, noSession } from '../../base/index.ts';
import { changesEtcdAuth } from './auth/authorize.ts';
import { noAuthorship } from './authors.ts';
import { needsExpiringFiles } from './commands/expiry.ts';
import { badMutation, type Refusal } from './commands/guards.ts';
import { type EtcdAction, isMirrorAction } from './etcd/types.ts';
import {
  authorsVersion,
  type Command,
  type CommandEnvelope,
  changePurposesVersion,
  changeTagsVersion,
  deadlinesVersion,
  deleteTreeVersion,
  diskValuesVersion,
  enqueueVersion,
  etcdMirrorVersion,
  etcdUsersVersion,
  etcdVersion,
  expiringCountVersion,
  expiringFilesVersion,
  isExpiringCount,
  realTtlVersion,
  sessionsVersion,
} from './types.ts';

/** The envelope as that version decodes it, and the refusal if the version rejects it at once. */
type EarlierReading = { readonly envelope: CommandEnvelope; readonly refusal: Refusal | null };

export function readAtVersion(given: CommandEnvelope, behaviourVersion: number): EarlierReading {
  if (given.command.kind === 'takeKeys' && behaviourVersion < authorsVersion) {
    const refusal = unknownVerb('This cluster gives keys from `doozer finish-upgrade` on');
    return { envelope: toUnreadable(given), refusal };
  }
  const envelope = behaviourVersion >= getFirstVersion(given) ? given : toUnreadable(given);
  const needsSessions = envelope.session !== 0 || requiresSessionsVersion(envelope.command);
  const refusal =
    needsSessions && behaviourVersion < sessionsVersion
      ? unknownVerb(`The cluster follows behaviour version ${behaviourVersion}`)
      : null;
  return { envelope, refusal };
}

const unknownVerb = (detail: string): Refusal => ({
  ...badMutation(detail),
  code: 'ERR_UNKNOWN_VERB',
});

/** Returns the first behaviour version that can decode every field of the envelope. */
const getFirstVersion = ({ by, changeTag, command }: CommandEnvelope): number =>
  Math.max(
    by === null ? 0 : authorsVersion,
    changeTag === undefined ? 0 : changeTagsVersion,
    typeof changeTag === 'object' ? changePurposesVersion : 0,
    command.kind === 'checkpoint' ? deadlinesVersion : 0,
    command.kind === 'deleteTree' ? deleteTreeVersion : 0,
    command.kind === 'enqueue' ? enqueueVersion : 0,
    isExpiringCount(command) ? expiringCountVersion : 0,
    needsExpiringFiles(command) ? expiringFilesVersion : 0,
    command.kind === 'advanceTime' ? realTtlVersion : 0,
    changesEtcdAuth(command) ? etcdUsersVersion : 0,
    command.kind === 'etcd' ? getFirstVersionOfAction(command.action) : 0,
  );

function getFirstVersionOfAction(action: EtcdAction): number {
  if (isMirrorAction(action)) return etcdMirrorVersion;
  return action.kind === 'dropHistory' ? diskValuesVersion : etcdVersion;
}

const toUnreadable = ({ origin }: CommandEnvelope): CommandEnvelope => ({
  ...{ origin, session: noSession, seq: 0, ackedBelow: 0, ...noAuthorship },
  command: { kind: 'unreadable' },
});

const requiresSessionsVersion = (command: Command): boolean => {
  switch (command.kind) {
    case 'create':
    case 'count':
    case 'transaction':
    case 'grant':
    case 'revoke':
    case 'expire':
      return true;
    case 'set':
      return (command.lease ?? noLease) !== noLease;
    default:
      return false;
  }
};
