import { limits } from '../../base/index.ts';
import type { ServiceTable } from './table.ts';

/**
 * Decides when the owner of a table must list all files again. A full table keeps nothing of the
 * files that it ignores, so only a listing brings them back.
 */
export class TableReloads {
  #nextReloadAtMs = Number.NEGATIVE_INFINITY;
  #nextSweepAtMs = Number.NEGATIVE_INFINITY;

  /** Returns true if the table has room for files that it has ignored. The caller must then reload it. */
  takeReload(table: ServiceTable, nowMs: number): boolean {
    if (!table.hasIgnoredFiles || nowMs < this.#nextReloadAtMs) return false;
    if (nowMs >= this.#nextSweepAtMs) {
      this.#nextSweepAtMs = nowMs + limits.serviceRoomCheckMs;
      table.expireFallbacks(nowMs);
    }
    if (table.fileCount >= limits.serviceFilesMax) return false;
    this.#nextReloadAtMs = nowMs + limits.serviceReloadMs;
    table.forgetIgnoredFiles();
    return true;
  }
}
