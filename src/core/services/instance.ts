import {
  decodeText,
  isRecord,
  isTooDeep,
  jsonTooDeepMessage,
  limits,
  trimBlanks,
  truncateForMessage,
  utf8,
} from '../../base/index.ts';
import { maskSecretsInReason } from '../secrets/index.ts';
import { formatIp, parseIp } from './ip.ts';

/** A `draining` instance accepts no new requests and is about to stop. */
export type InstanceState = 'passing' | 'failing' | 'draining';

/** One running copy of a service, as described by its file. */
export type Instance = {
  /** IP:PORT, in canonical form. */
  readonly address: string;
  /** Additional ports, by name. */
  readonly ports: Readonly<Record<string, number>>;
  /** Labels by which routes and clients select instances, such as `blue`. */
  readonly tags: readonly string[];
  /** The version of the program, as any string. */
  readonly version: string;
  /** Further strings for clients, by name, such as the zone. */
  readonly meta: Readonly<Record<string, string>>;
  /** Whether the instance can serve requests. Defaults to `passing`. */
  readonly state: InstanceState;
  /** A human-readable reason why the instance is failing. */
  readonly reason: string;
  /** True if the instance is valid without a lease. */
  readonly isStatic: boolean;
  /**
   * True if the service is a singleton, so the instance stops being an endpoint as soon as its file
   * is deleted.
   */
  readonly isSingle: boolean;
  /** The length of its lease. Defaults to 10,000 ms. */
  readonly lengthMs: number;
  /** True if another program listens at `address`. The instance then gets no requests at all. */
  readonly portTaken?: boolean;
  /** Identifies the machine that had `address` when it registered the instance. */
  readonly machine?: string;
};

/** The `machine` of an instance whose registrar had the address, but no longer has it. */
export const formerMachine = 'former';

const machineIdLength = 12;

const states: readonly string[] = ['passing', 'failing', 'draining'] satisfies InstanceState[];

/**
 * Parses an instance file. Returns a human-readable reason if it is invalid. Any program can write the
 * file, so the secrets in its `reason` are masked.
 */
export function parseInstance(body: Uint8Array): Instance | string {
  if (body.length > limits.serviceFileBytesMax) {
    return `it has more than ${limits.serviceFileBytesMax} bytes`;
  }
  const text = decodeText(body);
  if (text === null) return 'it is not UTF-8 text';
  if (isTooDeep(text)) return jsonTooDeepMessage;
  let json: unknown;
  try {
    json = JSON.parse(trimBlanks(text));
  } catch {
    return 'it is not valid JSON, such as {"address":"10.0.0.5:8080"}';
  }
  return readInstance(json);
}

/** Serialises an instance. Shortens its reason if readers would otherwise reject the file for its size. */
export function formatInstance(instance: Instance, machine = instance.machine): string {
  const text = stringifyInstance(instance, machine);
  const { reason } = instance;
  if (reason === '' || utf8(text).length <= limits.serviceFileBytesMax) return text;
  return formatInstance({ ...instance, reason: reason.slice(0, reason.length / 2) }, machine);
}

/** Returns the size that the file can reach without a reason, as the instance changes its state and address. */
export function measureLargestFile(instance: Instance): number {
  const largest: Instance = {
    ...instance,
    address: `[${'ffff:'.repeat(7)}ffff]:65535`,
    state: 'draining',
    reason: '',
    isSingle: true,
    portTaken: true,
  };
  return utf8(stringifyInstance(largest, 'm'.repeat(machineIdLength))).length;
}

/** Omits the fields that have their default values. */
function stringifyInstance(instance: Instance, machine: string | undefined): string {
  const { address, isSingle, isStatic, lengthMs, meta, ports, reason, state, tags, version } =
    instance;
  return JSON.stringify({
    address,
    ...(Object.keys(ports).length > 0 && { ports }),
    ...(tags.length > 0 && { tags }),
    ...(version !== '' && { version }),
    ...(Object.keys(meta).length > 0 && { meta }),
    ...(state !== 'passing' && { state }),
    ...(reason !== '' && { reason }),
    ...(isStatic && { static: true }),
    ...(isSingle && { single: true }),
    ...(lengthMs !== limits.serviceLengthMs && { lengthMs }),
    ...(instance.portTaken === true && { portTaken: true }),
    machine,
  });
}

const octet = '(?:25[0-5]|2[0-4][0-9]|1[0-9][0-9]|[1-9]?[0-9])';
/** Nearly every address has this form, and needs no parsing. */
const canonicalIpv4Address = new RegExp(`^(?:${octet}\\.){3}${octet}:([1-9][0-9]{0,4})$`);

/** Returns `text` as canonical IP:PORT, or `null` if it is invalid. */
export function normaliseInstanceAddress(text: string): string | null {
  if (isPort(Number(canonicalIpv4Address.exec(text)?.[1]))) return text;
  const [, six, four, digits] =
    /^(?:\[([^\]]*)\]|([^:]*)):([0-9]{1,5})$/.exec(trimBlanks(text)) ?? [];
  const ip = parseIp(six ?? four ?? '');
  const port = Number(digits);
  if (ip === null || !isPort(port)) return null;
  return ip.length === 4 ? `${formatIp(ip)}:${port}` : `[${formatIp(ip)}]:${port}`;
}

const isPort = (value: unknown): value is number =>
  Number.isInteger(value) && Number(value) > 0 && Number(value) <= 65_535;
const isString = (value: unknown): value is string => typeof value === 'string';
const isBoolean = (value: unknown): value is boolean => typeof value === 'boolean';

/** For each field, a validator and a description of the expected value. */
const fields: Readonly<Record<string, readonly [(value: unknown) => boolean, string]>> = {
  address: [isString, 'a string, such as "10.0.0.5:8080"'],
  ports: [
    (value) => isRecord(value) && Object.values(value).every(isPort),
    'an object of named ports, such as {"metrics":9090}',
  ],
  tags: [(value) => Array.isArray(value) && value.every(isString), 'a list of strings'],
  version: [isString, 'a string'],
  meta: [
    (value) => isRecord(value) && Object.values(value).every(isString),
    'an object of strings',
  ],
  state: [(value) => isString(value) && states.includes(value), `one of ${states.join(', ')}`],
  reason: [isString, 'a string'],
  static: [isBoolean, 'true or false'],
  single: [isBoolean, 'true or false'],
  lengthMs: [(value) => Number.isInteger(value) && Number(value) > 0, 'a positive integer'],
};

const fieldEntries = Object.entries(fields);

function readInstance(json: unknown): Instance | string {
  if (!isRecord(json)) return 'it is not a JSON object, such as {"address":"10.0.0.5:8080"}';
  // Ignore unknown fields, which may come from a later release.
  for (const [name, [isValid, expected]] of fieldEntries) {
    if (json[name] !== undefined && !isValid(json[name])) return `"${name}" must be ${expected}`;
  }
  const rest = json as Partial<Instance> & {
    readonly static?: boolean;
    readonly single?: boolean;
  };
  const given = rest.address;
  if (given === undefined)
    return '"address" is missing; expected for example {"address":"10.0.0.5:8080"}';
  const address = normaliseInstanceAddress(given);
  if (address === null) {
    return `"address" must be an IP address and a port, such as "10.0.0.5:8080", not ${JSON.stringify(truncateForMessage(maskSecretsInReason(given)))}`;
  }
  return {
    address,
    ports: rest.ports ?? {},
    tags: rest.tags ?? [],
    version: rest.version ?? '',
    meta: rest.meta ?? {},
    state: rest.state ?? 'passing',
    reason: rest.reason ? maskSecretsInReason(rest.reason) : '',
    isStatic: rest.static ?? false,
    isSingle: rest.single ?? false,
    lengthMs: Math.min(rest.lengthMs ?? limits.serviceLengthMs, limits.leaseLengthMsMax),
    // Releases up to 0.7.0 ignore these fields, so another type does not invalidate the file.
    ...(rest.portTaken === true && { portTaken: true }),
    ...(isString(rest.machine) && { machine: rest.machine }),
  };
}

/**
 * Parses a weight file: the instance's relative share of traffic, where 0 means none. Returns
 * `null` if it is invalid.
 */
export function parseWeight(body: Uint8Array): number | null {
  const text = trimBlanks(decodeText(body) ?? '');
  return /^[0-9]{1,4}$/.test(text) && Number(text) <= weightMax ? Number(text) : null;
}
export const weightMax = 1000;
/** The weight of an instance without a weight file. */
export const defaultWeight = 100;
