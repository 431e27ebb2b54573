// A dynamic import of the whole daemon would put the server into the bundle of `doozer`.
export {
  openBackupStore,
  openTemporaryDisk,
  readBackupState,
  replayBackupWrites,
} from '../../../server/daemon/index.ts';
