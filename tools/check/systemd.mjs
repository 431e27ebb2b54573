// Verifies the units in docs/operations/deploy with systemd-analyze and checks their exposure
// score. Prints a notice and skips the check if systemd-analyze is not installed.
import { spawnSync } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { top } from '../lib/files.mjs';

/**
 * On systemd's scale, 0 is fully sandboxed and 10 is unrestricted. Scores up to 5 are rated "OK".
 */
const exposureMax = 3;

const units = ['doozerd.service', 'doozer-gateway.service'];
const folder = mkdtempSync(join(tmpdir(), 'doozer-unit-'));
const analyze = (...words) => spawnSync('systemd-analyze', words, { encoding: 'utf8' });

try {
  if (analyze('--version').error !== undefined) {
    console.log('skipped: systemd-analyze is not installed (Debian: apt-get install systemd)');
  } else {
    for (const name of units) check(name);
  }
} finally {
  rmSync(folder, { recursive: true, force: true });
}

function check(name) {
  // Change only the program path, which must exist on this machine.
  const copy = join(folder, name);
  const text = readFileSync(join(top, 'docs/operations/deploy', name), 'utf8');
  writeFileSync(copy, text.replace(/\/usr\/bin\/doozerd?\b/, process.execPath));
  const verified = analyze('verify', '--man=no', copy);
  const words = `${verified.stdout}${verified.stderr}`
    .split('\n')
    .filter((line) => line.includes(name));
  if (words.length > 0) fail(`systemd-analyze verify: ${words.join('\n')}`);
  const judged = analyze('security', '--offline=true', `--threshold=${exposureMax * 10}`, copy);
  const verdict = /Overall exposure level.*/.exec(judged.stdout)?.[0];
  // Versions before 250 can only analyse running services.
  if (verdict === undefined)
    console.log('skipped: this systemd-analyze cannot analyse unit files offline');
  else if (judged.status !== 0) fail(`${name}: ${verdict}; the maximum is ${exposureMax}`);
  else console.log(verdict.replace(copy, name));
}

function fail(words) {
  console.error(words);
  process.exitCode = 1;
}
