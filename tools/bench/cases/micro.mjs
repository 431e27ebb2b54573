// Microbenchmarks for the stages of a put, run in a fresh process with the build under test.
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { createScratchDirectory, remove, runForOutput } from '../processes.mjs';

const program = fileURLToPath(new URL('../programs/micro.mjs', import.meta.url));
/**
 * Each benchmark runs for this fraction of --secs, but at least `msMin` so that the JIT has
 * compiled it.
 */
const secsFraction = 0.1;
const msMin = 300;

const names = [
  ...['doozerRequestDecode', 'doozerResponseEncode'],
  ...['nativeRequestEncode', 'nativeRequestDecode', 'nativeReplyEncode', 'nativeReplyDecode'],
  ...['entryEncode', 'entryDecode', 'treeSet', 'treeGet', 'treeWalk'],
  ...['raftTurnOf1', 'raftTurnOf64', 'walAppendOf1', 'walAppendOf64'],
];

export const microCase = {
  name: 'micro',
  about: 'codecs, tree, Raft iteration, WAL: nanoseconds per operation',
  systems: ['doozer'],
  metrics: names.map((key) => ({ key, unit: 'ns/op' })),
  open: async ({ contender, options }) => ({
    round: async () => {
      const scratch = createScratchDirectory();
      try {
        const ms = Math.max(msMin, options.secs * 1000 * secsFraction);
        const env = { ...contender.env, BENCH_CHECKOUT: contender.stand.checkout };
        const words = [...contender.nodeArgs, program, join(scratch, 'wal'), ms];
        return JSON.parse(await runForOutput(process.execPath, words, { env }));
      } finally {
        remove(scratch);
      }
    },
    close: async () => {},
  }),
};
