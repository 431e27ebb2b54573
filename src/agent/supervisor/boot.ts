import { createHash } from 'node:crypto';
import { readFileSync, readlinkSync } from 'node:fs';
import { uptime } from 'node:os';
import { readProcess } from './processes.ts';
import type { RunDirectory } from './run-directory.ts';

/** A clock that advances during suspend, and is the same in all processes. */
export const sinceBootMs = (): number => uptime() * 1000;

/**
 * Identifies the scope in which the kernel allows only one supervisor of a run: this boot, this
 * network namespace and this state directory. A disk image or a copied directory gets another id.
 */
export function identifyBoot(runDirectory: RunDirectory): string {
  const boot = attempt(() => readFileSync('/proc/sys/kernel/random/boot_id', 'utf8'));
  const parts = [
    boot ?? readProcess(1)?.start,
    attempt(() => readlinkSync('/proc/self/ns/net')),
    runDirectory.processMarker(),
  ];
  return createHash('sha256').update(parts.join(' ')).digest('hex').slice(0, 16);
}

function attempt(read: () => string): string | null {
  try {
    return read();
  } catch {
    return null;
  }
}
