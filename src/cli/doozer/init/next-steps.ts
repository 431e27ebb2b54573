import { formatShellCommand } from '../../../base/index.ts';
import { defaultDataDirectory } from '../../node-settings/options.ts';
import type { ClusterPlan } from './plan.ts';

export type InitResult = {
  readonly serverFile: string;
  readonly operatorFile: string;
  /** The data directory of a node that is started beside the file. */
  readonly dataDirectory: string;
};

const serviceDataDirectory = '/var/lib/doozer/data';

/** Returns a word that neither a shell nor an option parser reads as anything but a file. */
const toPath = (file: string): string => (/^\w/.test(file) ? file : `./${file}`);

export const formatLoadCommand = (operatorFile: string): string =>
  formatShellCommand(['.', `./${operatorFile}`]);

export const formatStoreCommand = (operatorFile: string, store: string): string =>
  `${formatLoadCommand(operatorFile)} && ${formatShellCommand(['doozer', 'backup', 'init', store])}`;

export function formatNextSteps(plan: ClusterPlan, result: InitResult): string {
  const { dataDirectory, operatorFile, serverFile } = result;
  const { store } = plan;
  const config = ['--config', toPath(serverFile)];
  const ownListen = plan.needsOwnListen ? ['--listen', plan.listen, dataDirectory] : [];
  const toOwnOptions = (seed: string) => [
    '--listen',
    seed,
    '--data-dir',
    defaultDataDirectory(plan.name, seed),
  ];
  const step = (text: string, ...commands: readonly string[]): string =>
    [text, ...commands.map((command) => `  ${command}`)].join('\n');
  const steps = [
    `Wrote ${serverFile} for the servers and ${operatorFile} for your shell. Both contain secrets.`,
    store !== null &&
      plan.isStoreDeferred &&
      step(
        'Initialise the backup from a machine that reaches it. The servers wait until then:',
        formatStoreCommand(operatorFile, store),
      ),
    step(
      plan.isLoopback
        ? 'Start the nodes:'
        : `Copy ${serverFile} to each server with "scp -p", which keeps it private, and run there:`,
      ...(plan.needsOwnListen ? plan.seeds.map(toOwnOptions) : [[]]).map((listen) =>
        formatShellCommand(['doozerd', ...config, ...listen]),
      ),
    ),
    plan.dataDirectory === null
      ? 'These data directories are relative, so always start a node in the same working directory.'
      : `A node stores its data in ${plan.dataDirectory}, beside ${serverFile}.`,
    step(
      'Check the cluster, and create a URI for each application:',
      formatLoadCommand(operatorFile),
      'doozer status',
      'doozer access add shop --write /shop --uri',
    ),
    store === null
      ? `Keep a copy of ${serverFile} for later servers. There is no backup, so the data is lost with the servers.`
      : step(
          `Keep a copy of ${serverFile} away from the servers and the store: it has the key of the backup.\nIf all servers are lost, put the addresses of the new ones into "seed" in that file, and into the URIs.\nThen run this on one of them, and start all as above:`,
          formatShellCommand(['doozerd', 'restore', ...config, '--replace', ...ownListen]),
        ),
    store !== null &&
      `If that node has its data elsewhere, add --data-dir, which is ${serviceDataDirectory} for the systemd service.`,
  ];
  return `${steps.filter((text) => text !== false).join('\n\n')}\n`;
}
