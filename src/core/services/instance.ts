import {
  decodeText,
  isRecord,
  isTooDeep,
  limits,
  shown,
  tooDeep,
  trimmed,
} from '../../base/index.ts';
import { ipBytes, ipText } from './ip.ts';

/** `draining`: takes no new requests, and will be gone. */
export type InstanceState = 'passing' | 'failing' | 'draining';

/** One running copy of a service, as its file says it. */
export type Instance = {
  /** IP:PORT, in one way of writing. */
  readonly address: string;
  /** More ports, by name. */
  readonly ports: Readonly<Record<string, number>>;
  readonly tags: readonly string[];
  readonly version: string;
  readonly meta: Readonly<Record<string, string>>;
  readonly state: InstanceState;
  /** Why it fails, for people. */
  readonly reason: string;
  /** It counts without a lease. */
  readonly isStatic: boolean;
  /** The service runs only once: when this is gone, nothing answers in its place. */
  readonly isSingle: boolean;
  /** Of its lease, if it was told. */
  readonly lengthMs: number;
};

const states: readonly string[] = ['passing', 'failing', 'draining'] satisfies InstanceState[];

/** An instance, or why `body` is none, for people. */
export function parseInstance(body: Uint8Array): Instance | string {
  if (body.length > limits.serviceFileBytesMax) {
    return `it has more than ${limits.serviceFileBytesMax} bytes`;
  }
  const text = decodeText(body);
  if (text === null) return 'it is no text';
  if (isTooDeep(text)) return tooDeep;
  let json: unknown;
  try {
    json = JSON.parse(trimmed(text));
  } catch {
    return 'it is no JSON, as in {"address":"10.0.0.5:8080"}';
  }
  return readInstance(json);
}

/** The file of an instance: what is as usual is left out. */
export function instanceText(instance: Instance): string {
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
  });
}

/** `text` as IP:PORT in one way of writing, or `null`. */
export function instanceAddress(text: string): string | null {
  const [, six, four, digits] = /^(?:\[([^\]]*)\]|([^:]*)):([0-9]{1,5})$/.exec(trimmed(text)) ?? [];
  const ip = ipBytes(six ?? four ?? '');
  const port = Number(digits);
  if (ip === null || !isPort(port)) return null;
  return ip.length === 4 ? `${ipText(ip)}:${port}` : `[${ipText(ip)}]:${port}`;
}

const isPort = (value: unknown): value is number =>
  Number.isInteger(value) && Number(value) > 0 && Number(value) <= 65_535;
const isText = (value: unknown): value is string => typeof value === 'string';
const isOneWay = (value: unknown): value is boolean => typeof value === 'boolean';

/** What each field has to be, and how people are told. */
const fields: Readonly<Record<string, readonly [(value: unknown) => boolean, string]>> = {
  address: [isText, 'a text, as in "10.0.0.5:8080"'],
  ports: [
    (value) => isRecord(value) && Object.values(value).every(isPort),
    'ports by name, as in {"metrics":9090}',
  ],
  tags: [(value) => Array.isArray(value) && value.every(isText), 'a list of texts'],
  version: [isText, 'a text'],
  meta: [(value) => isRecord(value) && Object.values(value).every(isText), 'texts by name'],
  state: [(value) => isText(value) && states.includes(value), `one of ${states.join(', ')}`],
  reason: [isText, 'a text'],
  static: [isOneWay, 'true or false'],
  single: [isOneWay, 'true or false'],
  lengthMs: [(value) => Number.isInteger(value) && Number(value) > 0, 'a whole number'],
};

function readInstance(json: unknown): Instance | string {
  if (!isRecord(json)) return 'it is no JSON object, as in {"address":"10.0.0.5:8080"}';
  // Fields that are not known may be those of a later release.
  for (const [name, [isRight, wanted]] of Object.entries(fields)) {
    if (json[name] !== undefined && !isRight(json[name])) return `"${name}" has to be ${wanted}`;
  }
  const { address: given, ...rest } = json as Partial<Instance> & {
    readonly static?: boolean;
    readonly single?: boolean;
  };
  if (given === undefined) return '"address" is missing, as in {"address":"10.0.0.5:8080"}';
  const address = instanceAddress(given);
  if (address === null) {
    return `"address" has to be an IP address and a port, as in "10.0.0.5:8080", not ${JSON.stringify(shown(given))}`;
  }
  return {
    address,
    ports: rest.ports ?? {},
    tags: rest.tags ?? [],
    version: rest.version ?? '',
    meta: rest.meta ?? {},
    state: rest.state ?? 'passing',
    reason: rest.reason ?? '',
    isStatic: rest.static ?? false,
    isSingle: rest.single ?? false,
    lengthMs: Math.min(rest.lengthMs ?? limits.serviceLengthMs, limits.leaseLengthMsMax),
  };
}

/** What people decided: how much an instance gets beside the others; 0: nothing. `null`: it is no weight. */
export function parseWeight(body: Uint8Array): number | null {
  const text = trimmed(decodeText(body) ?? '');
  return /^[0-9]{1,4}$/.test(text) && Number(text) <= weightMax ? Number(text) : null;
}
export const weightMax = 1000;
/** Of an instance of which nobody decided anything. */
export const usualWeight = 100;
