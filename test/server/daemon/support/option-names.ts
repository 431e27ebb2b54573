import { splitNames } from '../../../support/options.ts';

/** The keys of `DaemonOptions`. */
export const daemonOptionNames = splitNames(`
  adoptsClusterName advertise applyStepDelayMs attach backup bootUri browsers catchUpLogBytes
  clientsPerAddress clusterName connectionsMax dataDirectory disk diskQuotaBytes etcd
  etcdAdvertisedUrls etcdBcryptCost etcdHosts etcdListenUrls etcdMetricsUrls etcdName
  etcdPeerUrls etcdRetention etcdTls eventSeconds followsMemberList founders handsOverSlot
  historyRevisions historySeconds initialEtcdData isBackupOff isInsecure isReplica isWebAddressExplicit leavesOnStop
  listen logFormat logLevel memory memoryLimits minVoters mixedSchemes needsVacantAddress
  onInstanceStarted packedEntries portBinder prefersLogToSnapshot program promoteAfterMs pulseMs
  quotaBytes restoreWaitMs secrets seedCount seeds seedUrls server servesOnlyLocalClients
  silenceMs snapshotEveryBytes timing tls tlsProtocol version wal web webEdit writeLog`);
