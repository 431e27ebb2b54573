import { limits, truncateForMessage } from '../../base/index.ts';
import { uint31Max } from './frames.ts';
import type { HeaderField } from './header-field.ts';
import {
  type EncodedStatus,
  encodeField,
  encodeHttpError,
  grpcCodes,
  toStatus,
} from './responses.ts';
import type { CallHead } from './types.ts';

export const headersTooLarge = encodeHttpError(
  431,
  grpcCodes.resourceExhausted,
  `the request headers exceed ${limits.http2HeaderBytesMax} bytes`,
);
const onlyGrpc = 'a gRPC call must be a POST request with the content type application/grpc';
const wrongMethod = encodeHttpError(405, grpcCodes.internal, onlyGrpc, [
  encodeField('allow', 'POST'),
]);
const wrongContentType = encodeHttpError(415, grpcCodes.internal, onlyGrpc);

const grpcContentType = /^application\/grpc(?:\+proto)?(?:$|[ ;])/i;
const timeoutSyntax = /^\d{1,8}[HMSmun]$/;
const unitNs: Readonly<Record<string, number>> = {
  H: 3.6e12,
  M: 6e10,
  S: 1e9,
  m: 1e6,
  u: 1e3,
  n: 1,
};

/** Returns `null` if the syntax is wrong. The result is capped at the longest delay of a timer. */
export function parseTimeoutMs(text: string): number | null {
  if (!timeoutSyntax.test(text)) return null;
  const ns = Number.parseInt(text, 10) * (unitNs[text.charAt(text.length - 1)] ?? 0);
  return Math.min(Math.ceil(ns / 1e6), uint31Max);
}

/** Interprets the header fields that open a stream. */
export class RequestHead implements CallHead {
  path = '';
  timeoutMs: number | null = null;
  /** The value of `content-length`, or -1. */
  contentLength = -1;
  /** True if the request violates RFC 9113, section 8. Its stream must then be reset. */
  readonly isMalformed: boolean;
  /** The response to a well-formed request that is not a valid gRPC call. */
  rejection: EncodedStatus | null = null;
  readonly #fields: readonly HeaderField[];

  constructor(fields: readonly HeaderField[]) {
    this.#fields = fields;
    this.isMalformed = !this.#parse();
  }

  get isPlainHttp(): boolean {
    return this.path !== '' && !/^application\/grpc/i.test(this.header('content-type') ?? '');
  }

  header(name: string): string | null {
    for (const field of this.#fields) if (field.name === name) return field.value;
    return null;
  }

  #parse(): boolean {
    let method: string | null = null;
    let scheme: string | null = null;
    let path: string | null = null;
    let hasAuthority = false;
    let hasRegularField = false;
    for (const { name, value, isValid } of this.#fields) {
      if (!isValid) return false;
      if (!isPseudoHeader(name)) hasRegularField = true;
      else if (hasRegularField) return false;
      else if (name === ':path' && path === null) path = value;
      else if (name === ':method' && method === null) method = value;
      else if (name === ':scheme' && scheme === null) scheme = value;
      else if (name === ':authority' && !hasAuthority) hasAuthority = true;
      else return false;
    }
    if (!method || (method !== 'CONNECT' && !(scheme && path))) return false;
    this.path = path ?? '';
    const length = this.header('content-length');
    if (length !== null) {
      if (!/^\d{1,15}$/.test(length)) return false;
      this.contentLength = Number(length);
    }
    this.rejection = method === 'POST' ? this.#parseGrpcHeaders() : wrongMethod;
    return true;
  }

  #parseGrpcHeaders(): EncodedStatus | null {
    const type = this.header('content-type') ?? '';
    if (type !== 'application/grpc' && !grpcContentType.test(type)) return wrongContentType;
    const timeout = this.header('grpc-timeout');
    if (timeout === null) return null;
    this.timeoutMs = parseTimeoutMs(timeout);
    if (this.timeoutMs !== null) return null;
    return toStatus(
      grpcCodes.internal,
      `invalid grpc-timeout "${truncateForMessage(timeout)}": expected up to 8 digits and a unit`,
    );
  }
}

export const isPseudoHeader = (name: string): boolean => name.charCodeAt(0) === 0x3a;
