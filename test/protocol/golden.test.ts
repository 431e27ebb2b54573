import { isDeepStrictEqual } from 'node:util';
import { utf8 } from '../../src/base/index.ts';
import { decodeEnvelope } from '../../src/protocol/index.ts';
import { decodeDoozerRequest } from '../../src/protocol/legacy/index.ts';
import type { Directive } from '../support/datadriven.ts';
import { describeScenarios } from '../support/datadriven.ts';
import { type Codec, codecs, present } from './codecs.ts';
import { fromHex, hexOf } from './support.ts';

// Pins the bytes of every message of every protocol. Each directive takes a message as JSON, with
// bytes as {"text": ...} and maps as {"map": [...]}, and outputs its encoding. It also checks that
// the bytes decode to the same message.

function revive(_: string, value: unknown): unknown {
  if (typeof value !== 'object' || value === null) return value;
  const { text, map, i64 } = value as { text?: unknown; map?: [unknown, unknown][]; i64?: string };
  if (i64 !== undefined) return BigInt(i64);
  if (typeof text === 'string' && Object.keys(value).length === 1) return utf8(text);
  return Array.isArray(map) ? new Map(map) : value;
}

const inLines = (bytes: Uint8Array): string =>
  hexOf(bytes)
    .replaceAll(/(.{8})(?=.)/g, '$1 ')
    .replaceAll(/(.{71}) /g, '$1\n');

/** Returns true if `whole` contains everything in `part`. */
function contains(whole: unknown, part: unknown): boolean {
  if (typeof part !== 'object' || part === null || part instanceof Uint8Array) {
    return isDeepStrictEqual(whole, part);
  }
  if (part instanceof Map) return isDeepStrictEqual(whole, part);
  if (typeof whole !== 'object' || whole === null) return false;
  if (Array.isArray(part) && part.length !== (whole as unknown[]).length) return false;
  return Object.entries(part).every(([key, value]) =>
    contains((whole as Record<string, unknown>)[key], value),
  );
}

function golden({ encode, decode }: Codec) {
  return (directive: Directive): string => {
    const value: unknown = JSON.parse(directive.input, revive);
    const bytes = encode(value as never);
    const again = decode(new Uint8Array(bytes));
    if (!contains(again, value)) throw new Error(`the message decoded as ${JSON.stringify(again)}`);
    return inLines(bytes);
  };
}

describeScenarios(new URL('../scenarios/protocol/', import.meta.url), () => ({
  ...Object.fromEntries(Object.entries(codecs).map(([name, it]) => [name, golden(it)])),
  // read-doozer-request
  // hex of a frame without its length
  'read-doozer-request': ({ input }) => {
    const request = decodeDoozerRequest(fromHex(input));
    return request === null ? 'does not decode: close' : JSON.stringify(present(request));
  },
  // read-command
  // hex
  'read-command': ({ input }) => JSON.stringify(decodeEnvelope(fromHex(input))),
}));
