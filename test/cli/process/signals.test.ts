import { spawnSync } from 'node:child_process';
import { expect, test } from 'vitest';

const module = new URL('../../../src/cli/kit/process/signals.ts', import.meta.url);

test.each(['SIGTERM', 'SIGHUP'])('%s ends the process if it arrives as a program exits', (name) => {
  const script = `
    const { processSignals } = await import(${JSON.stringify(module.href)});
    const release = processSignals().interceptSignals(() => {});
    process.kill(process.pid, '${name}');
    release();
    setTimeout(() => {}, 60_000);`;
  expect(spawnSync(process.execPath, ['--input-type=module', '-e', script]).signal).toBe(name);
});
