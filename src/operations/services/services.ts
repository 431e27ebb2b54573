import { applyServiceChange, type Client } from '../../client/index.ts';
import { maskSecretsInMessage } from '../../core/secrets/index.ts';
import {
  excludesAddress,
  explainInstance,
  type ListedInstance,
  listedState,
  ServiceTable,
  serviceDirectory,
  servicesDirectory,
} from '../../core/services/index.ts';

export type Services = ReadonlyMap<string, readonly ListedInstance[]>;

export async function readServices(client: Client, service: string | undefined): Promise<Services> {
  const table = new ServiceTable();
  const files = [];
  const directory = service === undefined ? `${servicesDirectory}/*` : serviceDirectory(service);
  for await (const file of client.walk(`${directory}/*`)) files.push(file);
  applyServiceChange(table, { kind: 'all', files }, 0);
  return new Map([...table.serviceNames()].sort().map((name) => [name, table.instances(name)]));
}

export const findExcludedAddresses = (instances: readonly ListedInstance[]): Set<string> =>
  new Set(
    instances
      .filter((each) => excludesAddress(listedState(each)))
      .map(({ instance }) => instance?.address ?? ''),
  );

/** Returns why an instance is in its state. A check may quote a URL or a response, so secrets are masked. */
export const describeInstance = (listed: ListedInstance, excluded: ReadonlySet<string>): string =>
  maskSecretsInMessage(explainInstance(listed, excluded));
