import { ClusterError, truncateForMessage } from '../../../base/index.ts';
import {
  checkServiceName,
  defaultWeight,
  explainInstance,
  type ListedInstance,
  listedFromJson,
  listedState,
  listedToJson,
  weightFile,
  weightMax,
} from '../../../core/services/index.ts';
import {
  findExcludedAddresses,
  readServices,
  type Services,
} from '../../../operations/services/services.ts';
import { CliError, status } from '../../kit/output/cli-error.ts';
import { jsonLine } from '../../kit/output/output.ts';
import { formatElapsed, formatTable } from '../../kit/output/table.ts';
import type { Action, CommandContext } from '../subcommand.ts';

/** The timeout for fetching a gateway's service table. */
const gatewayTimeoutMs = 5000;

type Context = CommandContext<ServicesOptions>;

type ServicesOptions = { readonly admin?: string; readonly weight?: string };

export const services: Action<ServicesOptions> = async (context, [service, instance]) => {
  for (const name of [service, instance]) {
    const reason = name === undefined ? null : checkServiceName(name);
    if (reason !== null)
      throw new CliError(`Error: invalid name "${truncateForMessage(name ?? '')}": ${reason}`);
  }
  const { weight } = context.options;
  if (weight !== undefined) return setWeight(context, weight, service, instance);
  const all = await loadServices(context, service);
  if (service === undefined) return printAll(context, all);
  // A script may parse standard error as the one JSON line of the failure.
  if (!all.has(service) && !context.isJson)
    context.printNotice(`doozer: ${await describeHolds(context, service)}`);
  return printOne(context, service, selectInstances(all, service, instance), all);
};

const defaultAdminAddress = '127.0.0.1:8047';

/**
 * Reads the services from the cluster, or from the local gateway if the cluster does not respond.
 */
async function loadServices(context: Context, service: string | undefined): Promise<Services> {
  try {
    return await readServices(await context.connect(), service);
  } catch (error) {
    if (!(error instanceof ClusterError) || error.retry === 'never') throw error;
    const admin = context.options.admin ?? defaultAdminAddress;
    const answer = await fetchGatewayTable(context, admin);
    if (answer === null) throw error;
    const age = answer.ageMs === null ? 'before it started' : `${formatElapsed(answer.ageMs)} ago`;
    context.printNotice(
      `doozer: the cluster does not respond (${error.message}); showing what the gateway at ${admin} cached ${age}`,
    );
    return answer.services;
  }
}

/** The cluster does not know which instances the gateways hold. */
async function describeHolds(context: Context, service: string): Promise<string> {
  const { options } = context;
  const admin = options.admin ?? defaultAdminAddress;
  const table = await fetchGatewayTable(context, admin);
  if (table === null && options.admin === undefined)
    return 'a gateway may still use an instance whose registration has expired; to check, run this command on its machine';
  if (table === null) return `the gateway at ${admin} does not return its table`;
  const held = (table.services.get(service) ?? []).flatMap(
    ({ instance }) => instance?.address ?? [],
  );
  return held.length === 0
    ? `the gateway at ${admin} holds no instance of "${service}"`
    : `"${service}" is not registered, but the gateway at ${admin} still sends its requests to ${truncateForMessage(held.join(', '))}; check its registrar, or stop the program there`;
}

/** Fetches the gateway's service table, or returns `null` if that fails. */
async function fetchGatewayTable(
  { printNotice }: Context,
  admin: string,
): Promise<{ readonly ageMs: number | null; readonly services: Services } | null> {
  try {
    const signal = AbortSignal.timeout(gatewayTimeoutMs);
    const answer = await fetch(`http://${admin}/services`, { signal, redirect: 'error' });
    if (answer.status === 403)
      printNotice(`doozer: the gateway at ${admin} refuses this client; see its --admin-clients`);
    if (!answer.ok) return null;
    const { ageMs, services: listed } = (await answer.json()) as GatewayTable;
    const all = Object.entries(listed).map(
      ([name, serviceInstances]) => [name, serviceInstances.map(listedFromJson)] as const,
    );
    return { ageMs, services: new Map(all) };
  } catch {
    return null;
  }
}
type GatewayTable = {
  readonly ageMs: number | null;
  readonly services: Readonly<Record<string, readonly ReturnType<typeof listedToJson>[]>>;
};

/**
 * Selects a service's instances, or one of them. @throws CliError that lists the existing names.
 */
function selectInstances(
  all: Services,
  service: string,
  instance: string | undefined,
): readonly ListedInstance[] {
  const instances = all.get(service);
  if (instances === undefined) {
    const others =
      all.size === 0 ? '; "doozer services" lists them' : formatAvailable([...all.keys()]);
    throw new CliError(`Error: there is no service "${service}"${others}`, status.not);
  }
  if (instance === undefined) return instances;
  const one = instances.filter(({ id }) => id === instance);
  if (one.length > 0) return one;
  const others = formatAvailable(instances.map(({ id }) => id));
  throw new CliError(`Error: "${service}" has no instance "${instance}"${others}`, status.not);
}

const formatAvailable = (names: readonly string[]): string =>
  `; available: ${truncateForMessage(names.join(', '))}`;

async function setWeight(
  context: CommandContext,
  text: string,
  service: string | undefined,
  instance: string | undefined,
): Promise<number> {
  const weight = /^[0-9]{1,4}$/.test(text) ? Number(text) : weightMax + 1;
  if (weight > weightMax) {
    throw new CliError(
      `Error: --weight must be from 0 to ${weightMax}, not "${truncateForMessage(text)}"`,
    );
  }
  if (service === undefined || instance === undefined) {
    const use = `doozer services --weight ${weight} SERVICE INSTANCE`;
    throw new CliError(`Error: --weight needs an instance: ${use}`, status.usage);
  }
  const client = await context.connect();
  selectInstances(await readServices(client, service), service, instance);
  const path = weightFile(service, instance);
  if (weight === defaultWeight) await client.delete(path);
  else await client.set(path, String(weight));
  const now = weight === 0 ? 'is out of rotation and gets no new requests' : `has weight ${weight}`;
  await context.print(`${service} ${instance} ${now}\n`, { service, id: instance, weight });
  return status.done;
}

async function printAll(context: CommandContext, all: Services): Promise<number> {
  if (context.isJson) {
    for (const [service, instances] of all) await printJson(context, service, instances);
  } else if (all.size === 0)
    context.printNotice('there are no services; see "doozer help register"');
  else {
    const rows = [...all].map(([name, instances]) => serviceRow(name, instances));
    const problemRank = (row: readonly string[]): number => (row.at(-1) === '' ? 0 : 1);
    rows.sort((a, b) => problemRank(a) - problemRank(b));
    await context.terminal.write(formatTable([['SERVICE', 'PASSING', 'FOR', 'TROUBLE'], ...rows]));
  }
  return status.done;
}

async function printOne(
  context: CommandContext,
  service: string,
  instances: readonly ListedInstance[],
  all: Services,
): Promise<number> {
  if (context.isJson) await printJson(context, service, instances);
  else {
    const titles = ['INSTANCE', 'ADDRESS', 'STATE', 'FOR', 'WEIGHT', 'TAGS', 'WHY'];
    const excluded = findExcludedAddresses(all.get(service) ?? []);
    const rows = instances.map((each) => instanceRow(each, excluded));
    await context.terminal.write(formatTable([titles, ...rows]));
  }
  return status.done;
}

async function printJson(
  { terminal }: CommandContext,
  service: string,
  instances: readonly ListedInstance[],
): Promise<void> {
  const lines = instances.map((each) => {
    const { instance, ...rest } = listedToJson(each);
    const { id, ...more } = rest;
    return jsonLine({
      service,
      id,
      state: listedState(each),
      instance: instance as never,
      ...more,
    });
  });
  await terminal.write(lines.join(''));
}

function serviceRow(name: string, instances: readonly ListedInstance[]): string[] {
  const passing = instances.filter((each) => listedState(each) === 'passing');
  const [first, ...more] = instances.filter(
    (each) => listedState(each) !== 'passing' || each.weightError !== undefined,
  );
  const newestMs = instances.reduce((max, { sinceMs }) => Math.max(max, sinceMs ?? 0), 0);
  const problem =
    first === undefined
      ? ''
      : `${first.id} ${listedState(first)}${sanitise(explainInstance(first, findExcludedAddresses(instances)), ': ')}${more.length > 0 ? `, and ${more.length} more` : ''}`;
  return [
    name,
    `${passing.length} of ${instances.length}`,
    formatElapsed(newestMs === 0 ? null : Date.now() - newestMs),
    problem,
  ];
}

function instanceRow(each: ListedInstance, excluded: ReadonlySet<string>): string[] {
  const { id, instance, sinceMs, weight } = each;
  return [
    id,
    instance?.address ?? '-',
    listedState(each),
    formatElapsed(sinceMs === null ? null : Date.now() - sinceMs),
    String(weight),
    sanitise(instance?.tags.join(',') ?? '') || '-',
    sanitise(explainInstance(each, excluded)),
  ];
}

/**
 * Removes control characters from text that an instance supplied, so that it cannot control the
 * terminal or fake a row.
 */
const sanitise = (text: string, before = ''): string =>
  text === '' ? '' : before + truncateForMessage(text.replaceAll(/[\p{C}\p{Z}]+/gu, ' '));
