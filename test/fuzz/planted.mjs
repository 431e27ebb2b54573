// A fuzz target with one planted bug, which the query of its URL selects.
import { ensureEqual } from '../../tools/fuzz/check.mjs';
import { textGenerator } from '../../tools/fuzz/mutate.mjs';
import { cpuMs } from '../../tools/fuzz/supervisor.mjs';

const kept = [];
const bugs = {
  exception: (text) => text.missing.length,
  mismatch: (text) => ensureEqual(text.trim().slice(1), text, 'round trip'),
  loop() {
    for (;;);
  },
  promise: () => new Promise(() => {}),
  slow() {
    for (const endMs = cpuMs() + 420; cpuMs() < endMs;);
  },
  buffer: () => kept.push(new ArrayBuffer(2 ** 28)),
};
const bug = bugs[new URL(import.meta.url).search.slice(1)];

export const parsers = [
  {
    name: 'planted',
    generate: textGenerator(['key=value'], ['=']),
    run: (text) => (text.startsWith('=') && text.length < 100 ? bug(text) : true),
  },
];
