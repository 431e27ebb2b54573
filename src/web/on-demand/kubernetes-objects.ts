// Turns the objects that a Kubernetes API server stores into YAML like that of `kubectl get`.
// tools/generate/kubernetes-schemas.mjs generates the schemas from Kubernetes' API definitions (Apache 2.0).

import { stringify } from 'yaml';
import { decodeUtf8 } from '../../base/index.ts';
import fieldTable from './kubernetes-schemas.json' with { type: 'json' };
import { decodeMessage, type Field, type Message, readFields, type Schemas } from './protobuf.ts';

const fieldsByType = new Map<string, Record<number, Field>>(Object.entries(fieldTable as object));

/** The messages whose fields Kubernetes shows as those of their parent. */
const inlineFields = [
  'ephemeralContainerCommon',
  'handler',
  'localObjectReference',
  'persistentVolumeSource',
  'rule',
  'ruleWithOperations',
  'volumeSource',
];

/** Parses JSON without rounding large integers. */
const parseJson = (text: string) =>
  JSON.parse(text, (_, value, { source = '' } = {}) =>
    /^-?\d{16,}$/.test(source) ? BigInt(source) : value,
  );

function formatTime({ seconds, nanos }: Message): string | null {
  if (seconds === undefined) return null;
  const fraction = nanos ? `.${String(nanos).padStart(9, '0').slice(0, 6)}` : '';
  return new Date(Number(seconds) * 1000).toISOString().replace('.000', fraction);
}

function parseExtension({ raw = null }: Message) {
  try {
    return parseJson(raw);
  } catch {
    return raw;
  }
}

const inline = (message: Message) =>
  Object.fromEntries(
    Object.entries(message).flatMap(([name, value]) =>
      inlineFields.includes(name) && typeof value === 'object'
        ? Object.entries(value)
        : [[name, value]],
    ),
  );

const simplifiers: Record<string, (message: Message) => unknown> = {
  'api.resource.Quantity': ({ string }) => string,
  'certificates.v1.ExtraValue': ({ items = [] }) => items,
  'meta.v1.MicroTime': formatTime,
  'meta.v1.Time': formatTime,
  'pkg.runtime.RawExtension': parseExtension,
  'util.intstr.IntOrString': ({ type, intVal = 0n, strVal = '' }) => (type ? strVal : intVal),
};

const schemas: Schemas = {
  getFields: (type) => fieldsByType.get(type),
  simplify: (type, message) => (simplifiers[type] ?? inline)(message),
};

/** Decodes a `runtime.Unknown`, which follows a prefix of four bytes. */
function decodeEnvelope(bytes: Uint8Array) {
  const { 1: typeMeta, 2: raw } = Object.fromEntries(readFields(bytes.subarray(4)));
  if (!(typeMeta instanceof Uint8Array && raw instanceof Uint8Array))
    throw new Error('the envelope is incomplete');
  const { apiVersion = '', kind } = decodeMessage(
    schemas,
    { 1: ['apiVersion', 'string'], 2: ['kind', 'string'] },
    typeMeta,
  );
  const [version, group = 'core'] = apiVersion.split('/').reverse();
  const fields = fieldsByType.get(`${group.split('.')[0]}.${version}.${kind}`);
  const message = decodeMessage(schemas, fields ?? { 1: ['metadata', 'meta.v1.ObjectMeta'] }, raw);
  return { apiVersion, kind, ...message };
}

/** Decodes protobuf or JSON, and like kubectl omits `managedFields`. Throws if the object is malformed. */
export function decodeObject(bytes: Uint8Array, encoding: 'protobuf' | 'json'): Message {
  const object = encoding === 'json' ? parseJson(decodeUtf8(bytes)) : decodeEnvelope(bytes);
  delete object.metadata?.managedFields;
  const { apiVersion, kind, metadata } = object;
  return { apiVersion, kind, metadata, ...object };
}

/** Returns one mask for each key. */
function maskValues(values: Message | string | null | undefined, earlier: Message | undefined) {
  if (typeof values !== 'object' || values === null) return values && '(hidden)';
  const isChanged = (key: string) =>
    earlier?.[key] !== undefined && formatObject(earlier[key]) !== formatObject(values[key]);
  return Object.fromEntries(
    Object.keys(values).map((key) => [key, isChanged(key) ? '(hidden, changed)' : '(hidden)']),
  );
}

/**
 * Masks the data of a Secret, and its annotations, into which `kubectl apply` copies the data.
 * @param earlier Values that differ from this version are marked.
 */
export function maskSecret(
  { apiVersion, kind, metadata, type, immutable, ...rest }: Message,
  earlier: Message | null,
) {
  const annotations = maskValues(metadata?.annotations, earlier?.['metadata']?.annotations);
  const masked = Object.entries(rest).map(([name, values]) => [
    name,
    maskValues(values, earlier?.[name]),
  ]);
  return {
    apiVersion,
    kind,
    metadata: { ...metadata, annotations },
    type,
    immutable,
    ...Object.fromEntries(masked),
  };
}

export const formatObject = (object: unknown): string =>
  stringify(object, { customTags: ['binary'], indentSeq: false, lineWidth: 0 });
