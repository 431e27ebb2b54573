import { ClusterError, type ErrorCode, isErrorCode, limits } from '../../base/index.ts';
import type { Unpacker } from './msgpack.ts';
import {
  bootNumber,
  clusterId,
  fields,
  list,
  nodeId,
  orNull,
  type Part,
  pack,
  text,
  unpack,
  whole,
} from './parts.ts';
import { memberAddress } from './values.ts';

/**
 * The native protocol: what our own clients and nodes say to each other. docs/reference/protocol.md has the
 * table. The first message of either side is its hello; after that every message is a list of one
 * or more requests, or of replies. Replies come in any order and are paired by `tag`, which the
 * client chooses: a whole number, unused among its requests that are not finished yet.
 *
 * A connection speaks the older of what both sides call newest. 4: the first that was released.
 * 5: in `health`, whether writes are committed, who is behind, how fast the log is saved, the clock. 6: the backup, too.
 * 7: who wrote a file or made an event; `finishUpgrade`, and in `health` whether that is to be done. 8: the lease of a file
 * in its events. 9: replicas, which hand on what they are asked to write. 10: in `health`, who shows an old
 * secret; the connections of clients. 11: `after` in `list` and `walk`, whose pages may be empty although more follows.
 */
export const nativeProtocol = { newest: 11, oldest: 4 } as const;

/** The first version with `after` and empty pages. */
export const resumablePagesVersion = 11;

/** The first field of both hellos, so that other protocols are not mistaken for this one. */
const magic = 'doozer';

/* Hellos start with the same fields in all versions. Later versions only append fields. */

/** The client's first message. */
const clientHello = fields({
  /** The newest version that the client supports. The node replies with the version to use. */
  version: whole,
  /** The expected cluster name, or `null` to accept any cluster. */
  clusterName: orNull(text),
  /** Empty if the client has no secret. */
  secret: text,
  /** The client's name and version, for display. */
  client: text,
});
export type ClientHello = ReturnType<typeof clientHello.read>;

export const encodeClientHello = (hello: ClientHello): Uint8Array =>
  pack(hello.version, (to) => clientHello.write(to, hello, magic));

/** @throws ERR_BAD_FRAME when `bytes` are not a client's hello. */
export const decodeClientHello = (bytes: Uint8Array): ClientHello =>
  unpackHello(bytes, "a client's hello", (from) => {
    const hello = clientHello.read(from);
    if (hello.version > nativeProtocol.newest) from.skipRest();
    return hello;
  });

const spoken: Part<number> = {
  write: whole.write,
  read(from) {
    const version = from.whole();
    const { newest, oldest } = nativeProtocol;
    if (version >= oldest && version <= newest) return version;
    throw new ClusterError(
      'ERR_BAD_FRAME',
      `Unsupported native protocol version ${version}: this client supports ${oldest} to ${newest}`,
    );
  },
};

/** The node's first message. */
const welcome = fields({
  /** At most the client's version. The client disconnects if it no longer supports this one. */
  version: spoken,
  clusterName: text,
  /** `null` while the node is still joining. */
  clusterId: orNull(clusterId),
  epoch: whole,
  nodeId,
  boot: bootNumber,
  leaderAddress: orNull(text),
  members: list(memberAddress, limits.membersMax),
  /** Empty in the cluster's first epoch. */
  epochId: text,
});

/**
 * Sent instead of a welcome, after which the node closes the connection. `version` is the newest
 * that the node supports.
 */
const refused = fields({ version: whole, code: text, detail: text });

export type ServerHello =
  | ({ readonly kind: 'welcome' } & ReturnType<typeof welcome.read>)
  | {
      readonly kind: 'refused';
      readonly version: number;
      readonly code: ErrorCode;
      readonly detail: string;
    };

export const encodeServerHello = (hello: ServerHello): Uint8Array =>
  pack(hello.version, (to) =>
    hello.kind === 'welcome'
      ? welcome.write(to, hello, magic, 1)
      : refused.write(to, hello, magic, 2),
  );

/**
 * @throws ERR_BAD_FRAME if `bytes` is not a node's hello, or this client does not support its
 * version.
 */
export const decodeServerHello = (bytes: Uint8Array): ServerHello =>
  unpackHello(bytes, "a node's hello", (from) => {
    const kind = from.whole();
    if (kind === 1) return { kind: 'welcome', ...welcome.read(from) };
    if (kind !== 2) from.fail(`unknown kind ${kind}`);
    const { code, ...rest } = refused.read(from);
    from.skipRest();
    return { kind: 'refused', ...rest, code: isErrorCode(code) ? code : 'ERR_BAD_FRAME' };
  });

/** Checks the magic string, then decodes the remaining fields with `read`. */
const unpackHello = <T>(bytes: Uint8Array, what: string, read: (from: Unpacker) => T): T =>
  unpack(bytes, what, (from) =>
    from.list(() => {
      if (from.text() !== magic) from.fail(`it does not begin with "${magic}"`);
      return read(from);
    }),
  );
