// The client library names Node's `Buffer` in one method, which the page never calls.
declare var Buffer: { from(buffer: ArrayBufferLike, offset: number, length: number): Uint8Array };
