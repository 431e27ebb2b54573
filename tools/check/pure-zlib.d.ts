// The only part of Node that pure modules may import. They are compiled without Node's types.
declare module 'node:zlib' {
  export function crc32(bytes: Uint8Array): number;
}
