// Replaces these globals in the CommonJS bundles, because jest removes or fakes them.
import process from 'node:process';

const { nextTick } = process;

export { Buffer } from 'node:buffer';
export { clearTimeout, setImmediate, setTimeout } from 'node:timers';
export { TextDecoder, TextEncoder } from 'node:util';
export { nextTick as 'process.nextTick' };
