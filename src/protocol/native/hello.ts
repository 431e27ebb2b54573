import {
  ClusterError,
  type ErrorCode,
  isErrorCode,
  limits,
  tooOldAdvice,
} from '../../base/index.ts';
import {
  bootNumber,
  clusterId,
  fields,
  list,
  type MsgpackCodec,
  nodeId,
  optional,
  orNull,
  text,
  unpack,
  whole,
} from './codecs.ts';
import type { Unpacker } from './msgpack.ts';
import { pack } from './packer.ts';
import { memberAddress } from './values.ts';

/**
 * Versions of the native protocol (docs/reference/protocol.md). Each side first sends a hello, and
 * every later message is a list of one or more requests or replies. Replies may arrive in any order
 * and are matched by `tag`, an integer that the client chooses and that is unique among its pending
 * requests.
 *
 * A connection uses the lower of the two sides' newest versions.
 */
export const nativeProtocol = { newest: 19, oldest: 18 } as const;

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
  /** The client's host name and pid, with a space between them. */
  process: optional(text),
});
export type ClientHello = ReturnType<typeof clientHello.read>;

export const encodeClientHello = (hello: ClientHello): Uint8Array =>
  pack(hello.version, (to) => clientHello.write(to, hello, magic));

/** @throws ERR_BAD_FRAME when `bytes` are not a client's hello. */
export const decodeClientHello = (bytes: Uint8Array): ClientHello =>
  unpackHello(bytes, "a client's hello", (from) => {
    const hello = clientHello.read(from);
    if (hello.version > nativeProtocol.newest) from.skipRestOfList();
    return hello;
  });

const supportedVersion: MsgpackCodec<number> = {
  write: whole.write,
  read(from) {
    const version = from.unsignedInteger();
    const { newest, oldest } = nativeProtocol;
    if (version >= oldest && version <= newest) return version;
    throw new ClusterError(
      'ERR_BAD_FRAME',
      version < oldest
        ? `The node is too old (native protocol ${version}); ${tooOldAdvice}`
        : `Unsupported native protocol version ${version}: this client supports up to ${newest}`,
    );
  },
};

/** The node's first message. */
const welcome = fields({
  /** At most the client's version. The client disconnects if it no longer supports this one. */
  version: supportedVersion,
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
  /** The cluster's behaviour version, as far as this node has applied the log. */
  behaviourVersion: whole,
  /** The revision that this node has applied. */
  revision: whole,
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
    const kind = from.unsignedInteger();
    if (kind === 1) return { kind: 'welcome', ...welcome.read(from) };
    if (kind !== 2) from.fail(`unknown kind ${kind}`);
    const { code, ...rest } = refused.read(from);
    from.skipRestOfList();
    return { kind: 'refused', ...rest, code: isErrorCode(code) ? code : 'ERR_BAD_FRAME' };
  });

/** Checks the magic string, then decodes the remaining fields with `read`. */
const unpackHello = <T>(bytes: Uint8Array, what: string, read: (from: Unpacker) => T): T =>
  unpack(bytes, what, (from) =>
    from.decodeInList(() => {
      if (from.text() !== magic) from.fail(`it does not begin with "${magic}"`);
      return read(from);
    }),
  );
