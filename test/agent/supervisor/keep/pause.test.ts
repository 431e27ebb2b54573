// @slow
import { spawn } from 'node:child_process';
import { existsSync, mkdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { loadSave, readSaveManifest } from '../../../../src/agent/supervisor/keep/load.ts';
import { readProcess, signalIfAlive } from '../../../../src/agent/supervisor/processes.ts';
import { until } from '../runs.ts';
import { machines, never, sealing } from './machines.ts';

it('takes a point-in-time save while the program keeps writing', async () => {
  const { folder, store } = machines();
  const { kept, root, start } = folder('here');
  await start();
  const script = 'while :; do echo >>a; echo >>b; done';
  const { pid = 0 } = spawn('/bin/sh', ['-c', script], { cwd: root, stdio: 'ignore' });
  const program = readProcess(pid);
  onTestFinished(() => program !== null && signalIfAlive(program, 'SIGKILL'));
  await until(() => existsSync(join(root, 'b')), 'the first files');
  for (let consistentSaves = 0; consistentSaves < 5;) {
    const { isConsistent, name } = await kept.save(() => (program === null ? [] : [program]));
    // On a busy machine the copy may exceed the pause limit.
    if (!isConsistent) continue;
    consistentSaves += 1;
    const copy = join(root, '..', `copy${consistentSaves}`);
    mkdirSync(copy);
    await loadSave(
      { store, sealing },
      await readSaveManifest({ store, sealing }, name),
      copy,
      never,
    );
    const [a = 0, b = 0] = ['a', 'b'].map((file) => readFileSync(join(copy, file)).length);
    expect(b).toBeGreaterThan(0);
    expect([0, 1]).toContain(a - b);
  }
});

it('resumes the program if the supervisor is killed during the pause', async () => {
  const { pid = 0 } = spawn('sleep', ['1000'], { stdio: 'ignore' });
  const program = readProcess(pid);
  onTestFinished(() => program !== null && signalIfAlive(program, 'SIGKILL'));
  const toUrl = (file: string) =>
    new URL(`../../../../src/agent/supervisor/${file}`, import.meta.url);
  const script = `
    import { whilePaused } from '${toUrl('keep/copy.ts')}';
    import { readProcess } from '${toUrl('processes.ts')}';
    whilePaused(() => [readProcess(${pid})], () => Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0));
  `;
  const supervisor = spawn(process.execPath, ['--input-type=module', '-e', script], {
    stdio: 'ignore',
  });
  onTestFinished(() => void supervisor.kill('SIGKILL'));
  const isProgramPaused = () => / T /.test(readFileSync(`/proc/${pid}/stat`, 'utf8'));
  await until(isProgramPaused, 'the program to pause');
  supervisor.kill('SIGKILL');
  await until(() => !isProgramPaused(), 'the program to resume');
});
