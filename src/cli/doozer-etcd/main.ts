import { Command } from 'commander';
import { etcdApiVersion, getAdvice } from '../../base/index.ts';
import { readEnvVariable } from '../../client/discovery/index.ts';
import type { Daemon, DaemonOptions } from '../../server/daemon/index.ts';
import {
  type GivenOptions,
  helpOption,
  isSwitchOn,
  readOptions,
} from '../kit/arguments/command-line.ts';
import type { Terminal } from '../kit/terminal.ts';
import { releaseVersion } from '../kit/version.ts';
import { etcdFlags } from '../node-settings/etcd-flags.ts';
import { loadSettings } from '../node-settings/load-settings.ts';
import { reportMistakes } from '../node-settings/mistakes.ts';
import { settingSpecs } from '../node-settings/names.ts';
import { daemonOptions } from '../node-settings/options.ts';
import { formatSettings } from '../node-settings/print-config.ts';
import { badUsageError, settingValue } from '../node-settings/setting.ts';
import { EtcdDataDirectory } from './data-directory.ts';
import { checkBarrier, createBarrier, isBarrier } from './etcd-barrier.ts';
import { addEtcdOptions } from './etcd-options.ts';
import { allowForcingAgain, forceNewCluster } from './force-new-cluster.ts';
import { collectFlags } from './given.ts';
import { formatUsage, formatVersion } from './help.ts';
import { linkFixtures, markInitialised } from './installer-paths.ts';
import { openLogOutputs } from './log-outputs.ts';
import type { MessageLog } from './message-log.ts';
import { notifyReady } from './systemd.ts';
import { translate } from './translate.ts';
import { Translation } from './translation.ts';
import { writeUriFile } from './uri-file.ts';

/** Runs a node until it stops. If `afterStart` fails, so does the process. */
export type RunNode = (
  options: DaemonOptions,
  afterStart?: (daemon: Daemon) => Promise<void>,
) => Promise<void>;

/** Runs `doozer-etcd`, which starts a normal node from the flags of etcd. @throws CliError */
export async function doozerEtcd(
  argv: readonly string[],
  terminal: Terminal,
  run: RunNode,
  messages: MessageLog,
): Promise<void> {
  const flags = parseFlags(argv);
  if (isSwitchOn(flags, 'help')) return terminal.write(formatUsage());
  if (isSwitchOn(flags, 'version'))
    return terminal.write(formatVersion(await readEtcdVersion(terminal)));

  const { warn } = messages;
  const given = await collectFlags(flags, terminal.env, warn);
  const t = new Translation(given, await loadSettings([], terminal), warn);
  const name = t.flagValue('name') ?? 'default';
  const path = t.flagValue('data-dir') ?? settingValue(t.settings, 'data-dir') ?? `${name}.etcd`;
  const directory = new EtcdDataDirectory(path, t.flagValue('wal-dir'));
  const { doozerEtcdProfile, readRecordedMember, rejectMistakenDirectory } = await import(
    '../../server/daemon/index.ts'
  );
  const peer = translate(t, name, directory, await readRecordedMember(directory.doozerDataPath));
  const options = daemonOptions(t.settings, releaseVersion(), findEtcdName);
  const logFormat = t.validatedFlagValue('log-format', /^(json|console)$/, 'json or console');
  reportMistakes(t.settings, options.dataDirectory, { printError: warn });
  if (isSwitchOn(flags, 'print-config')) return terminal.write(formatSettings(t.settings, options));

  const initialEtcdData =
    directory.restoredPeerUrls && directory.readRestoredData(options.secrets.rw !== '', warn);
  const { databasePath, hasDoozerData } = directory;
  if (initialEtcdData) directory.beginImport();
  else if (isBarrier(databasePath))
    checkBarrier(databasePath, !hasDoozerData && options.attach.length === 0 && !options.backup);
  else if (!hasDoozerData) await rejectMistakenDirectory(path, 'doozer-etcd');
  if (t.isOn('force-new-cluster')) await forceNewCluster(directory, options, warn);
  const outputs = [...t.flagList('log-outputs'), ...t.flagList('log-output')];
  const extended: DaemonOptions = {
    ...addEtcdOptions(t, options, peer, directory),
    ...doozerEtcdProfile,
    logFormat: logFormat === 'console' ? 'pretty' : 'etcd-json',
    ...(outputs.length > 0 && { writeLog: openLogOutputs(outputs) }),
    ...(initialEtcdData && { initialEtcdData }),
  };
  messages.selectFormat(logFormat === 'console' ? 'text' : 'json');
  const markDirectory = async (): Promise<void> => {
    directory.setRestoredFilesAside();
    await createBarrier(databasePath, warn);
    await markInitialised(directory, warn);
  };
  await run(extended, async (daemon) => {
    const uriFile = readEnvVariable(terminal.env, 'DOOZER_NODE_URI_FILE');
    if (uriFile) writeUriFile(uriFile, daemon.address, extended.tls, warn);
    await linkFixtures(directory, warn);
    if (!t.isOn('force-new-cluster')) await allowForcingAgain(directory);
    if (!initialEtcdData) await markDirectory();
    if (!(await daemon.waitForEtcd())) return;
    if (initialEtcdData) await markDirectory();
    const socket = terminal.env['NOTIFY_SOCKET'];
    if (socket) await notifyReady(socket, warn);
  });
}

/** Ignores all other settings, because installers ask for the version before the node's files exist. */
async function readEtcdVersion(terminal: Terminal): Promise<string> {
  const settings = new Map(await loadSettings([], terminal, ['etcd-version']));
  // The option is valid only on a node that serves the API.
  settings.set('etcd', { name: '--etcd', source: 'flag', values: ['localhost'] });
  return daemonOptions(settings, releaseVersion()).server?.reportedEtcdVersion ?? etcdApiVersion;
}

function parseFlags(argv: readonly string[]): GivenOptions {
  const command = new Command().option('-v, --version').option('--print-config');
  for (const { isSwitch, name } of etcdFlags) {
    for (const prefix of ['--', '--experimental-'])
      command.option(`${prefix}${name}${isSwitch ? '' : ' <value>'}`);
  }
  const {
    args: [stray],
    given,
    problem,
  } = readOptions(command, argv, { globalOptions: [helpOption] });
  if (stray === undefined) {
    if (problem === null) return given;
    throw badUsageError(explainDoozerdFlag(problem.unknown?.name) ?? problem.reason);
  }
  const isProxy = stray === 'gateway' || stray === 'grpc-proxy';
  throw badUsageError(
    isProxy
      ? `there is no ${stray}; run etcd's own, or "doozerd --replica --etcd"`
      : `unexpected argument "${stray}"`,
  );
}

/** The manual, and the messages about backups and replicas, name the flags of `doozerd`. */
function explainDoozerdFlag(name = ''): string | null {
  if (!settingSpecs.some((spec) => spec.name === name)) return null;
  const flag = findEtcdName(name);
  return `--${name} is an option of doozerd; set ${flag === name ? getAdvice('doozer-etcd').option(name) : `--${flag}`} instead`;
}

const findEtcdName = (option: string): string =>
  etcdFlags.find((flag) => flag.treatment === 'honoured' && flag.sameAs === option)?.name ?? option;
