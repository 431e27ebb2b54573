// Byte templates, as used in the conformance cases:
//
// - `0802`: two bytes in hex; spaces are ignored
// - `{len}`: the four-byte length of what follows, up to the next `{len}` or the end of the line
// - `{R}`: the variable R as a varint; `{R+1}` and `{R-1}` add an offset
// - `{ID:16}`: the variable ID as 16 raw bytes
// - `{61*1000}`: the byte 61, repeated 1000 times

type Token =
  | { readonly kind: 'bytes'; readonly bytes: Uint8Array }
  | { readonly kind: 'length' }
  | { readonly kind: 'number'; readonly name: string; readonly plus: bigint }
  | { readonly kind: 'text'; readonly name: string; readonly length: number };

/** The values of a case's variables: a number for `{R}`, bytes for `{ID:16}`. */
export type Bindings = ReadonlyMap<string, bigint | Uint8Array>;

function tokenize(template: string): Token[] {
  const tokens: Token[] = [];
  for (const [part, inside] of template.matchAll(/\{([^}]*)\}|[^{]+/g)) {
    tokens.push(inside === undefined ? literal(part) : variable(inside));
  }
  return tokens;
}

function literal(part: string): Token {
  const hex = part.replaceAll(/\s/g, '');
  if (!/^([0-9a-f]{2})*$/.test(hex)) throw new Error(`"${part.trim()}" is not valid hex`);
  return { kind: 'bytes', bytes: Buffer.from(hex, 'hex') };
}

function variable(inside: string): Token {
  if (inside === 'len') return { kind: 'length' };
  const repeated = /^([0-9a-f]{2})\*(\d+)$/.exec(inside);
  if (repeated !== null) {
    const bytes = Buffer.alloc(Number(repeated[2]), Number.parseInt(repeated[1] ?? '', 16));
    return { kind: 'bytes', bytes };
  }
  const [, name, plus, length] = /^([A-Z]+)(?:([+-]\d+)|:(\d+))?$/.exec(inside) ?? [];
  if (name === undefined) throw new Error(`"{${inside}}" is not a valid variable`);
  if (length !== undefined) return { kind: 'text', name, length: Number(length) };
  return { kind: 'number', name, plus: BigInt(plus ?? 0) };
}

/** Renders a template to bytes. All its variables must be bound. */
export function fill(template: string, bound: Bindings): Uint8Array {
  const parts: Buffer[] = [];
  let open: Buffer | null = null;
  for (const token of tokenize(template)) {
    if (token.kind === 'length') {
      open = Buffer.alloc(4);
      parts.push(open);
      continue;
    }
    const bytes = renderToken(token, bound);
    open?.writeInt32BE(open.readInt32BE(0) + bytes.length);
    parts.push(Buffer.from(bytes));
  }
  return Buffer.concat(parts);
}

function renderToken(token: Exclude<Token, { kind: 'length' }>, bound: Bindings): Uint8Array {
  if (token.kind === 'bytes') return token.bytes;
  const value = bound.get(token.name);
  if (token.kind === 'text') {
    if (value instanceof Uint8Array) return value;
  } else if (typeof value === 'bigint') return varint(value + token.plus);
  throw new Error(`{${token.name}} is not bound`);
}

/**
 * Matches a length-prefixed frame against a template, binding each new variable to the frame's
 * value. Returns the updated bindings, or `null` if the frame does not match.
 */
export function match(template: string, frame: Uint8Array, bound: Bindings): Bindings | null {
  const after = new Map(bound);
  let at = 0;
  for (const token of tokenize(template)) {
    if (token.kind === 'length') {
      at += 4;
      continue;
    }
    if (token.kind !== 'bytes' && !after.has(token.name)) {
      if (token.kind === 'text') after.set(token.name, frame.slice(at, at + token.length));
      else after.set(token.name, readVarint(frame, at) - token.plus);
    }
    at += renderToken(token, after).length;
  }
  return Buffer.compare(fill(template, after), frame) === 0 ? after : null;
}

/** Substitutes the values of the variables into an annotation. */
export function fillAnnotation(reads: string, bound: Bindings): string {
  return reads.replaceAll(/\{([A-Z]+)([+-]\d+)?(?::\d+)?\}/g, (_, name: string, plus = '0') => {
    const value = bound.get(name);
    if (value instanceof Uint8Array) return JSON.stringify(Buffer.from(value).toString('latin1'));
    return value === undefined ? `{${name}}` : String(value + BigInt(plus));
  });
}

function varint(value: bigint): Uint8Array {
  const bytes: number[] = [];
  let left = BigInt.asUintN(64, value);
  for (; left >= 128n; left >>= 7n) bytes.push(Number(left & 127n) | 128);
  return Uint8Array.from([...bytes, Number(left)]);
}

function readVarint(bytes: Uint8Array, from: number): bigint {
  let value = 0n;
  for (let i = 0; i < 10; i++) {
    const byte = bytes[from + i] ?? 0;
    value |= BigInt(byte & 127) << BigInt(7 * i);
    if (byte < 128) break;
  }
  return BigInt.asIntN(64, value);
}
