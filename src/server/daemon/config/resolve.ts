import { type LogLevel, limits } from '../../../base/index.ts';
import type { BackupOptions, DaemonOptions } from '../options.ts';
import { resolveEtcd } from './resolve-etcd.ts';
import { resolveTls } from './resolve-tls.ts';
import { nodeOptions, type OptionName, type OptionValues } from './table.ts';
import { type OptionFrontEnd, validate } from './validate.ts';

/** The part of `DaemonOptions` that the user's options determine. */
export type NodeConfig = Omit<
  DaemonOptions,
  'version' | 'writeLog' | 'onInstanceStarted' | 'founders'
>;

/**
 * Validates the options and applies the defaults. `backupProgram` is the script that runs the backup process.
 *
 * @throws the error that `frontEnd` creates for the first invalid option.
 */
export function resolveConfig(
  given: OptionValues,
  frontEnd: OptionFrontEnd,
  backupProgram: string,
): NodeConfig {
  const values = validate(given, frontEnd);
  const { advertise, audit = [], diskQuotaBytes, listen, quotaBytes, seed = [] } = values;
  const { clientsPerAddress, connectionsMax, seedCount } = values;
  const { flagDefault, default: libraryDefault } = nodeOptions.listen;
  const restoreWaitMs = values['backup.restoreWaitMs'];
  const backup = resolveBackup(values, frontEnd, backupProgram);
  const tls = resolveTls(values, frontEnd);
  const etcd = resolveEtcd(values, frontEnd, (tls.etcdTls ?? tls.tls) !== null);
  return {
    clusterName: values.clusterName ?? nodeOptions.clusterName.default,
    listen: listen ?? (frontEnd.isCommandLine ? flagDefault : libraryDefault),
    ...(advertise !== undefined && { advertise }),
    attach: values.attach ?? [],
    // Sorted, so that nodes that were given the same seeds in a different order agree.
    ...(seed.length > 0 && { seeds: seed.toSorted() }),
    ...(seedCount !== undefined && { seedCount }),
    ...(values.handOverSlot === true && { handsOverSlot: true }),
    ...(values.replica === true && { isReplica: true }),
    bootUri: values.bootUri ?? null,
    web: values.web ?? null,
    isWebAddressExplicit: true,
    ...(values.webEdit === true && { webEdit: true }),
    ...etcd,
    ...resolveTiming(values, frontEnd),
    browsers: { origins: values.origins ?? [], hosts: values.hosts ?? [] },
    pulseMs: values.pulseMs ?? nodeOptions.pulseMs.default,
    silenceMs: values.silenceMs ?? nodeOptions.silenceMs.default,
    ...resolveHistory(values),
    dataDirectory: values.data ?? null,
    wal: { readableBytes: values.logKeptBytes ?? nodeOptions.logKeptBytes.default },
    ...(quotaBytes !== undefined && { quotaBytes }),
    ...(diskQuotaBytes !== undefined && { diskQuotaBytes }),
    minVoters: values.minVoters ?? nodeOptions.minVoters.default,
    ...(connectionsMax !== undefined && { connectionsMax }),
    ...(clientsPerAddress !== undefined && { clientsPerAddress }),
    secrets: resolveSecrets(values),
    ...(values.insecure === true && { isInsecure: true }),
    ...tls,
    ...(backup !== null && { backup }),
    ...(restoreWaitMs !== undefined && { restoreWaitMs }),
    ...(audit.length > 0 && { server: { ...etcd.server, auditedGlobs: audit } }),
    logLevel: (values.logLevel ?? nodeOptions.logLevel.default) as LogLevel,
  };
}

function resolveHistory({
  historyMs,
  historyRevisions,
}: OptionValues): Pick<NodeConfig, 'historyRevisions' | 'historySeconds' | 'eventSeconds'> {
  if (historyRevisions !== undefined) return { historyRevisions };
  const { default: byDefault, max } = nodeOptions.historyRevisions;
  if (historyMs === undefined) {
    return { historyRevisions: byDefault, eventSeconds: limits.historyEventSecondsDefault };
  }
  const seconds = Math.round(historyMs / 1000);
  return { historyRevisions: max, historySeconds: seconds, eventSeconds: seconds };
}

function resolveSecrets(values: OptionValues): NodeConfig['secrets'] {
  const { oldReadOnlySecret: oldRo, oldSecret: oldRw, readOnlySecret = '', secret = '' } = values;
  if (values.peerSecret) return { rw: values.peerSecret, ro: '', isPeerOnly: true };
  if (values.secretOptional) return { rw: secret, ro: '', isPeerOnly: true, isOptional: true };
  return {
    rw: secret,
    ro: readOnlySecret,
    ...(oldRw && { oldRw }),
    ...(oldRo && { oldRo }),
    ...(values.anonymousRead === true && { allowsAnonymousReads: true }),
  };
}

function resolveTiming(values: OptionValues, frontEnd: OptionFrontEnd): Pick<NodeConfig, 'timing'> {
  if ((values.heartbeatMs ?? values.electionTimeoutMs) === undefined) return {};
  const {
    heartbeatMs = nodeOptions.heartbeatMs.default,
    electionTimeoutMs = nodeOptions.electionTimeoutMs.default,
    silenceMs = nodeOptions.silenceMs.default,
  } = values;
  const requireMultiple = (
    name: OptionName,
    ms: number,
    factor: number,
    base: OptionName,
    baseMs: number,
  ): void => {
    if (ms >= factor * baseMs) return;
    const describe = (option: OptionName, value: number): string =>
      `${frontEnd.formatOptionName(option)} (${frontEnd.formatNumber(value, 'duration')})`;
    throw frontEnd.createError(
      'range',
      `${describe(name, ms)} must be at least ${factor} times ${describe(base, baseMs)}`,
    );
  };
  requireMultiple('electionTimeoutMs', electionTimeoutMs, 5, 'heartbeatMs', heartbeatMs);
  if (silenceMs !== 0)
    requireMultiple('silenceMs', silenceMs, 2, 'electionTimeoutMs', electionTimeoutMs);
  const { tickMs } = limits;
  const heartbeatTicks = Math.floor(heartbeatMs / tickMs);
  return {
    timing: { tickMs, heartbeatTicks, electionTimeoutTicks: Math.ceil(electionTimeoutMs / tickMs) },
  };
}

function resolveBackup(
  values: OptionValues,
  frontEnd: OptionFrontEnd,
  program: string,
): BackupOptions | null {
  const url = values['backup.store'];
  if (url === undefined) return null;
  const keepMs = values['backup.keepMs'] ?? nodeOptions['backup.keepMs'].default;
  const dailyMs =
    values['backup.keepDailyMs'] ?? Math.max(keepMs, nodeOptions['backup.keepDailyMs'].default);
  if (dailyMs < keepMs) {
    const expected = `a retention for daily copies that is at least as long as the one for point-in-time restores (${frontEnd.formatNumber(keepMs, 'duration')})`;
    throw frontEnd.createInvalidValueError('backup.keepDailyMs', dailyMs, expected);
  }
  return {
    url,
    keyFile: values['backup.keyFile'] ?? null,
    ...(values.backupSecret && { keyText: values.backupSecret }),
    everyMs: values['backup.everyMs'] ?? nodeOptions['backup.everyMs'].default,
    keep: { everyMs: keepMs, dailyMs },
    program,
  };
}
