// Alarms about clients that the node holds back, although none of its shared limits may be reached.
import { limits } from '../../../../base/index.ts';
import type { Alarm } from '../../../../core/health/index.ts';
import type { Host } from '../../../../io/interfaces/index.ts';

export const clientPressureAlarmNames = ['watches-refused', 'client-memory-full'] as const;

const watchesRefused: Alarm = {
  name: 'watches-refused',
  cause:
    'this node has rejected watches, because a connection has reached its limit or the node has no memory for more',
  next: 'find the client with the most WAITS: `doozer clients`; stop it if it leaks watches, or replace many watches with one on a glob',
};

const clientMemoryFull: Alarm = {
  name: 'client-memory-full',
  cause:
    'requests and unread responses fill the memory that this node has for clients: large requests wait',
  next: 'list the clients: `doozer clients`; make the largest send fewer requests at once, or give this node more memory',
};

export class ClientPressureAlarms {
  #refusedWatchCount = 0;
  #watchRefusedAtMs = Number.NEGATIVE_INFINITY;
  #memoryFreeAtMs: number | null = null;

  check(host: Host, nowMs: number): Alarm[] {
    const { refusedWatchCount = 0, isMemoryContended = false } = host.clientLoad?.() ?? {};
    if (refusedWatchCount > this.#refusedWatchCount) this.#watchRefusedAtMs = nowMs;
    this.#refusedWatchCount = refusedWatchCount;
    if (!isMemoryContended || this.#memoryFreeAtMs === null) this.#memoryFreeAtMs = nowMs;
    return [
      ...(nowMs - this.#watchRefusedAtMs < limits.watchesRefusedAlarmMs ? [watchesRefused] : []),
      ...(nowMs - this.#memoryFreeAtMs >= limits.clientMemoryAlarmMs ? [clientMemoryFull] : []),
    ];
  }
}
