import { toArguments } from '../support/etcd/launch.ts';
import { Program } from '../support/programs.ts';
import { until } from '../support/wait.ts';
import type { Sides } from './sides.ts';

/** A long-running `etcdctl`, whose output goes to NAME.log. */
export class Etcdctl extends Program {
  constructor(sides: Sides, name: string, endpoints: string, args: readonly string[]) {
    const flags = toArguments({ endpoints, ...sides.etcd.clientFlags });
    super(sides.scratch, name, ['etcdctl', ...flags, ...args]);
  }

  /** Waits until `find` returns something other than `null`. @throws if the program exits. */
  async waitFor<T>(what: string, find: () => Promise<T | null> | T | null): Promise<T> {
    const poll = async (): Promise<T | 'exited' | null> =>
      this.isRunning ? await find() : 'exited';
    const { value } = await until(what, 60_000, poll, 250);
    this.expectRunning();
    return value as T;
  }
}
