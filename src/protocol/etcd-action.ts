import { limits, writeLatin1 } from '../base/index.ts';
import {
  type AuthChange,
  type EtcdAction,
  type EtcdCompare,
  type EtcdOperation,
  type EtcdPut,
  type EtcdTxn,
  permissionTypes,
} from '../core/tree/index.ts';
import {
  type BinaryCodec,
  enumOf,
  flag,
  kind,
  list,
  oneOf,
  orNull,
  record,
  text,
  whole,
} from './binary.ts';
import type { Reader } from './reader.ts';
import { retainValue } from './slab.ts';
import type { Writer } from './writer.ts';

/*
 * The encoding of an etcd command in a log entry: a u8 kind, followed by the fields in the tables
 * below. Keys and values have a u32 length prefix, and numbers and lease ids are i64.
 */

const key: BinaryCodec<string> = {
  write(to, text) {
    to.u32(text.length);
    const at = to.reserveAndAdvance(text.length);
    writeLatin1(text, to.bytes, at);
  },
  read: (from) => from.ascii(from.u32()),
};

/** Long values outlive the entry, and must not keep a large frame alive. The tree copies short ones. */
const value: BinaryCodec<Uint8Array> = {
  write: (to, bytes) => to.bytesWithU32Length(bytes),
  read(from) {
    const { bytes } = from;
    const at = from.skip(from.u32());
    return retainValue(bytes, at, from.offset);
  },
};

/** Clamps to the safe integers, which no revision, version or TTL reaches, so comparisons are unaffected. */
const integer: BinaryCodec<number> = {
  write: (to, number) =>
    to.i64(Math.min(Math.max(number, Number.MIN_SAFE_INTEGER), Number.MAX_SAFE_INTEGER)),
  read: (from) => from.i64(),
};

const lease: BinaryCodec<bigint> = {
  write(to, id) {
    to.u32(id === 0n ? 0 : Number(BigInt.asUintN(32, id)));
    to.u32(id === 0n ? 0 : Number(BigInt.asUintN(32, id >> 32n)));
  },
  read(from) {
    const low = from.u32();
    const high = from.u32();
    return low === 0 && high === 0 ? 0n : (BigInt(high | 0) << 32n) | BigInt(low);
  },
};

const compared = { key, rangeEnd: key, relation: enumOf(['equal', 'greater', 'less', 'unequal']) };

const compares = list(
  oneOf({
    version: kind(1, { ...compared, operand: integer }),
    create: kind(2, { ...compared, operand: integer }),
    mod: kind(3, { ...compared, operand: integer }),
    value: kind(4, { ...compared, operand: value }),
    lease: kind(5, { ...compared, operand: lease }),
  }) as BinaryCodec<EtcdCompare>,
  undefined,
  'u16',
);

/** The nesting depth of the transaction being decoded. */
let depth = 0;

const txn = {
  number: 1,
  write(to: Writer, it: EtcdTxn, first: number): void {
    to.u8(first);
    compares.write(to, it.compares);
    operations.write(to, it.success);
    operations.write(to, it.failure);
  },
  read(from: Reader): EtcdTxn {
    // The size of the stack differs between nodes, so it must not decide what is readable.
    if (depth > limits.etcdTxnDepthMax) from.fail('transactions are nested too deeply');
    depth++;
    try {
      return {
        kind: 'txn',
        compares: compares.read(from),
        success: operations.read(from),
        failure: operations.read(from),
      };
    } finally {
      depth--;
    }
  },
};

const operations: BinaryCodec<readonly EtcdOperation[]> = list(
  oneOf({
    txn,
    put: kind(
      2,
      { key, value, lease, prevKv: flag, ignoreValue: flag, ignoreLease: flag },
      (from): EtcdPut => ({
        kind: 'put',
        key: key.read(from),
        value: value.read(from),
        lease: lease.read(from),
        prevKv: from.flag(),
        ignoreValue: from.flag(),
        ignoreLease: from.flag(),
      }),
    ),
    deleteRange: kind(3, { key, rangeEnd: key, prevKv: flag }),
    range: kind(4, {
      key,
      rangeEnd: key,
      limit: integer,
      revision: integer,
      sortOrder: enumOf(['none', 'ascend', 'descend']),
      sortTarget: enumOf(['key', 'version', 'create', 'mod', 'value']),
      keysOnly: flag,
      countOnly: flag,
      minModRevision: integer,
      maxModRevision: integer,
      minCreateRevision: integer,
      maxCreateRevision: integer,
    }),
  }),
  undefined,
  'u16',
);

const importedKey = record({
  key,
  value,
  createRevision: integer,
  modRevision: integer,
  version: integer,
  lease,
});

const permission = { permType: enumOf(permissionTypes), key, rangeEnd: key };

const authChange: BinaryCodec<AuthChange> = oneOf({
  enable: kind(1, { tokenKey: text }),
  disable: kind(2, {}),
  addUser: kind(3, { user: text, passwordHash: orNull(key) }),
  setPassword: kind(4, { user: text, passwordHash: key }),
  deleteUser: kind(5, { user: text }),
  grantRole: kind(6, { user: text, role: text }),
  revokeRole: kind(7, { user: text, role: text }),
  addRole: kind(8, { role: text }),
  deleteRole: kind(9, { role: text }),
  grantPermission: kind(10, { role: text, ...permission }),
  revokePermission: kind(11, { role: text, key, rangeEnd: key }),
});

const importedAuth = record({
  revision: whole,
  tokenKey: orNull(text),
  users: list(record({ name: text, passwordHash: orNull(key), roles: list(text) })),
  roles: list(record({ name: text, permissions: list(record(permission)) })),
});

export const etcdAction: BinaryCodec<EtcdAction> = oneOf({
  txn,
  enable: kind(2, { historyBytesMax: whole }),
  setHistoryLimit: kind(3, { historyBytesMax: whole }),
  compact: kind(4, { revision: integer }),
  dropHistory: kind(30, { revision: integer }),
  grant: kind(5, { id: lease, ttlSeconds: integer }),
  revoke: kind(6, { id: lease }),
  importBegin: kind(7, {}),
  importLease: kind(8, { importId: whole, id: lease, ttlSeconds: integer }),
  importKeys: kind(9, { importId: whole, keys: list(importedKey) }),
  importFinish: kind(10, { importId: whole, revision: integer }),
  auth: kind(20, { change: authChange }),
  importFinishWithAuth: kind(21, { importId: whole, revision: integer, auth: importedAuth }),
  mirrorClaim: kind(40, {}),
  mirrorStart: kind(41, { importId: whole, revision: integer, record: text }),
  mirrorRecord: kind(42, { importId: whole, record: orNull(text) }),
  mirrorChanges: kind(43, { importId: whole, keys: list(importedKey) }),
  mirrorLease: kind(44, { importId: whole, id: lease, ttlSeconds: integer }),
  mirrorAuth: kind(45, { importId: whole, auth: importedAuth }),
  mirrorOpen: kind(46, { importId: whole, revision: integer }),
});
