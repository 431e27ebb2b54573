import { openSync, writeFileSync, writeSync } from 'node:fs';

const standardStreams = new Map([
  ['stdout', 1],
  ['stderr', 2],
  ['default', 2],
  ['systemd/journal', 2],
  ['/dev/stdout', 1],
  ['/dev/stderr', 2],
]);

/** Opens the targets of `--log-outputs`, and returns a function for `DaemonOptions.writeLog`. */
export function openLogOutputs(targets: readonly string[]): (bytes: Buffer) => number {
  const descriptors = new Set(
    targets.map((target) => standardStreams.get(target) ?? openSync(target, 'a')),
  );
  // A stream comes first, because it may take only a part, and the caller then passes the rest.
  const [first = 2, ...others] = [...descriptors].sort((a, b) => a - b);
  return (bytes) => {
    const count = writeSync(first, bytes);
    for (const descriptor of others) writeFileSync(descriptor, bytes.subarray(0, count));
    return count;
  };
}
