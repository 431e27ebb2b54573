import { applyServiceChange, type Client } from '../../client/index.ts';
import {
  excludesAddress,
  instanceFile,
  type ListedInstance,
  listedState,
  ServiceTable,
  serviceDirectory,
  servicesDirectory,
  weightFile,
} from '../../core/services/index.ts';
import { ignoreErrors } from '../errors.ts';

export type Services = ReadonlyMap<string, readonly ListedInstance[]>;

export const toInstancesGlob = (service: string | undefined): string =>
  `${service === undefined ? `${servicesDirectory}/*` : serviceDirectory(service)}/*`;

export async function readServices(client: Client, service: string | undefined): Promise<Services> {
  const table = new ServiceTable();
  applyServiceChange(
    table,
    { kind: 'all', files: await client.walk(toInstancesGlob(service)).toArray() },
    0,
  );
  return new Map([...table.serviceNames()].sort().map((name) => [name, table.instances(name)]));
}

/** Returns true if the client may read every instance of a service, and its weight. */
export async function mayReadService(client: Client, service: string): Promise<boolean> {
  const reads = [instanceFile, weightFile].map((toFile) =>
    client.get(toFile(service, '_')).catch(ignoreErrors('ERR_ACCESS_DENIED')),
  );
  return !(await Promise.all(reads)).includes(undefined);
}

export const findExcludedAddresses = (instances: readonly ListedInstance[]): Set<string> =>
  new Set(
    instances
      .filter((each) => excludesAddress(listedState(each)))
      .map(({ instance }) => instance?.address ?? ''),
  );
