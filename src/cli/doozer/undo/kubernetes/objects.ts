// Decodes the few fields of stored Kubernetes objects that decide whether an undo lasts.
import { decodeProtobuf, MessageError, message } from '../../../../protocol/etcd/index.ts';

export type OwnerReference = { readonly kind: string; readonly name: string; readonly uid: string };

export type ObjectMetadata = {
  readonly namespace: string;
  readonly uid: string;
  /** True if the object has a `deletionTimestamp`. */
  readonly isTerminating: boolean;
  readonly owners: readonly OwnerReference[];
};

export type LeaderLease = {
  /** The host name and a UUID that is new in each process. Empty if the Lease was released. */
  readonly holder: string;
  readonly durationMs: number;
};

const protobufPrefix = 'k8s\0';
/** The prefixes of values that are encrypted at rest, and of those that are stored as CBOR. */
const opaquePrefixes = ['k8s:enc:', '\xd9\xd9\xf7'];

const ownerType = message<OwnerReference>('OwnerReference', {
  kind: [1, 'string'],
  name: [3, 'string'],
  uid: [4, 'string'],
});

type StoredMetadata = {
  namespace: string;
  uid: string;
  deletionTimestamp: { seconds: number } | null;
  ownerReferences: readonly OwnerReference[];
};
const metadataType = message<StoredMetadata>('ObjectMeta', {
  namespace: [3, 'string'],
  uid: [5, 'string'],
  deletionTimestamp: [9, message<{ seconds: number }>('Time', { seconds: [1, 'int64'] })],
  ownerReferences: [13, ownerType, { repeated: true }],
});

type LeaseSpec = { holderIdentity: string; leaseDurationSeconds: number };
const leaseSpecType = message<LeaseSpec>('LeaseSpec', {
  holderIdentity: [1, 'string'],
  leaseDurationSeconds: [2, 'int64'],
});

type StoredObject = { metadata: StoredMetadata | null };
type StoredLease = { spec: LeaseSpec | null };
const objectEnvelope = message<{ raw: StoredObject | null }>('Unknown', {
  raw: [2, message<StoredObject>('Object', { metadata: [1, metadataType] })],
});
const leaseEnvelope = message<{ raw: StoredLease | null }>('Unknown', {
  raw: [2, message<StoredLease>('Lease', { spec: [2, leaseSpecType] })],
});

/** Returns true for a Kubernetes object whose metadata cannot be read. */
export const isOpaque = (body: Uint8Array): boolean =>
  opaquePrefixes.some((prefix) => hasPrefix(body, prefix));

/** Returns `null` unless `body` is a Kubernetes object in protobuf or JSON. */
export function parseMetadata(body: Uint8Array): ObjectMetadata | null {
  const metadata = getField(decode(body, objectEnvelope), 'metadata');
  const uid = getString(metadata, 'uid');
  if (uid === '') return null;
  const references = getField(metadata, 'ownerReferences');
  return {
    namespace: getString(metadata, 'namespace'),
    uid,
    isTerminating: Boolean(getField(metadata, 'deletionTimestamp')),
    owners: (Array.isArray(references) ? references : []).map((owner: unknown) => ({
      kind: getString(owner, 'kind'),
      name: getString(owner, 'name'),
      uid: getString(owner, 'uid'),
    })),
  };
}

/** Returns `null` unless `body` is a Lease in protobuf or JSON. */
export function parseLease(body: Uint8Array): LeaderLease | null {
  const spec = getField(decode(body, leaseEnvelope), 'spec');
  const seconds = getField(spec, 'leaseDurationSeconds');
  if (typeof seconds !== 'number' || seconds <= 0) return null;
  return { holder: getString(spec, 'holderIdentity'), durationMs: 1000 * seconds };
}

function decode(body: Uint8Array, envelope: typeof objectEnvelope | typeof leaseEnvelope): unknown {
  try {
    if (hasPrefix(body, protobufPrefix))
      return decodeProtobuf<{ raw: unknown }>(envelope, body.subarray(protobufPrefix.length)).raw;
    const bytes = toBuffer(body);
    if (!hasPrefix(body, '{') || !bytes.includes('"apiVersion"')) return null;
    return JSON.parse(bytes.toString());
  } catch (error) {
    if (error instanceof MessageError || error instanceof SyntaxError) return null;
    throw error;
  }
}

const toBuffer = ({ buffer, byteOffset, length }: Uint8Array): Buffer =>
  Buffer.from(buffer, byteOffset, length);

const hasPrefix = (body: Uint8Array, prefix: string): boolean =>
  toBuffer(body).toString('latin1', 0, prefix.length) === prefix;

const getField = (object: unknown, name: string): unknown =>
  (object as Record<string, unknown> | null | undefined)?.[name];

function getString(object: unknown, name: string): string {
  const value = getField(object, name);
  return typeof value === 'string' ? value : '';
}
