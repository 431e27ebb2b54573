// Preloaded into a command, which then dies by SIGKILL at the line that starts with this module's
// query parameter `line`. A signal from another process would arrive several steps later.
import fs from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';

const line = new URL(import.meta.url).searchParams.get('line') ?? '';

function killAfter<Write extends (...args: never[]) => unknown>(write: Write): Write {
  return new Proxy(write, {
    apply(target, self: unknown, args: unknown[]): unknown {
      const result: unknown = Reflect.apply(target, self, args);
      if (args.some((text) => typeof text === 'string' && text.startsWith(line)))
        process.kill(process.pid, 'SIGKILL');
      return result;
    },
  });
}

fs.writeSync = killAfter(fs.writeSync);
process.stdout.write = killAfter(process.stdout.write.bind(process.stdout));
syncBuiltinESMExports();
