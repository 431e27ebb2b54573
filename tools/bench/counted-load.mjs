// Drives a load generator that runs for all rounds. It reads a count from each line, and answers with a line of JSON.
import { createInterface } from 'node:readline';
import { readCpuMs } from './kernel.mjs';
import { start } from './processes.mjs';

/** Returns a case's `round` and `close`, after `warmCount` operations in which V8 compiles the nodes and the client. */
export async function openCountedLoad(cluster, { command, words, env }, count, warmCount) {
  const load = start(command, words, { env });
  const { child, ended } = load;
  let stderr = '';
  child.stderr.on('data', (chunk) => {
    stderr = (stderr + chunk).slice(-2000);
  });
  const lines = createInterface({ input: child.stdout })[Symbol.asyncIterator]();

  async function measure(wanted) {
    const beforeMs = readCpuMs(cluster.pids());
    child.stdin.write(`${wanted}\n`);
    const { done, value } = await lines.next();
    if (done) throw new Error(`the load generator exited with status ${await ended}: ${stderr}`);
    const {
      acquired,
      count: made = acquired,
      cpuSeconds,
      seconds,
      ...latencies
    } = JSON.parse(value);
    if (made !== wanted) throw new Error(`${made} of ${wanted} operations succeeded`);
    const nodeUs = ((readCpuMs(cluster.pids()) - beforeMs) * 1000) / wanted;
    const clientUs = (cpuSeconds * 1e6) / wanted;
    return {
      totalUs: nodeUs + clientUs,
      nodeUs,
      clientUs,
      opsPerS: wanted / seconds,
      ...latencies,
    };
  }

  const close = async () => {
    await load.kill();
    await cluster.end();
  };
  try {
    await measure(warmCount);
  } catch (error) {
    await close();
    throw error;
  }
  return { round: () => measure(count), close };
}
