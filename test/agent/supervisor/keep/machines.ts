import { existsSync, mkdtempSync, readFileSync, readlinkSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished } from 'vitest';
import { ChoiceNeeded } from '../../../../src/agent/run-state/index.ts';
import { KeptDirectory } from '../../../../src/agent/supervisor/keep/kept-directory.ts';
import { keptObjectBytesMax } from '../../../../src/agent/supervisor/keep/save-list.ts';
import { joinRawPath, walkFiles } from '../../../../src/agent/supervisor/keep/scan.ts';
import { parseBackupKey } from '../../../../src/server/backup/key.ts';
import { seal, unseal } from '../../../../src/server/backup/seal.ts';
import { memoryStore } from '../../../io/object-store/support/memory-store.ts';

const key = parseBackupKey(Buffer.alloc(32, 'k'), 'key');
export const sealing = {
  keyFingerprint: key.fingerprint,
  seal: (name: string, body: Uint8Array) => seal(name, body, key),
  unseal: (name: string, bytes: Uint8Array) => unseal(name, bytes, key, keptObjectBytesMax),
};

// Prefer an in-memory file system, because syncing a busy disk is slow.
const defaultParent = existsSync('/dev/shm') ? '/dev/shm' : tmpdir();

/** Creates a store, and simulated machines that share a kept directory through it. */
export function machines(store = memoryStore(), options = {}, parent = defaultParent) {
  const top = mkdtempSync(join(parent, 'doozer-keep-'));
  onTestFinished(() => rmSync(top, { recursive: true, force: true }));
  return {
    store,
    /**
     * Returns a machine's directory as a new supervisor sees it. Pass `before` to continue in the
     * same process.
     */
    folder(machine: string, run = 'shop', before: KeptDirectory | null = null) {
      const root = join(top, machine);
      const kept = new KeptDirectory({ root, store, sealing, ...options }, run, before);
      const start = async (answers = {}) => {
        const line = await kept.prepare(never, false, answers);
        await kept.recordStart();
        return line;
      };
      return { root, kept, start };
    },
  };
}

export const never = new AbortController().signal;

/** Expects `work` to fail because the operator has to make a choice, and returns that question. */
export async function expectQuestion(work: Promise<unknown>) {
  const error = await work.catch((reason) => reason);
  expect(error).toBeInstanceOf(ChoiceNeeded);
  return error.question;
}

export const answer = ({ id }: { id: string }, choice: string) => ({ [id]: choice });

/** Returns everything about a directory's contents that a save must preserve. */
export function describeTree(root: string): Readonly<Record<string, string>> {
  const rows: Record<string, string> = {};
  for (const { changedMs, kind, mode, path } of walkFiles(root)) {
    const file = joinRawPath(root, path);
    const contents =
      kind === 'link' ? readlinkSync(file) : kind === 'file' ? readFileSync(file, 'latin1') : '';
    rows[path] = `${kind} ${kind === 'link' ? '' : mode.toString(8)} ${changedMs} ${contents}`;
  }
  return rows;
}
