import type { KeyValue } from '../../src/protocol/etcd/index.ts';
import { expect } from '../support/wait.ts';
import { Etcdctl } from './etcdctl.ts';
import { toValue } from './keys.ts';
import { proxyUrl } from './proxy.ts';
import type { Sides } from './sides.ts';

type WatchOutput = {
  readonly Events: readonly {
    readonly kv: { readonly key: string; readonly value?: string; readonly mod_revision: number };
  }[];
};

/** One `etcdctl watch` through the proxy. */
export class Watcher {
  readonly #etcdctl: Etcdctl;

  constructor(sides: Sides, prefix: string, afterRevision: number) {
    const args = ['watch', '--prefix', prefix, `--rev=${afterRevision + 1}`, '--write-out=json'];
    this.#etcdctl = new Etcdctl(sides, 'watcher', proxyUrl, args);
  }

  /** Waits until the watch has reported this revision, or a later one. */
  async waitForRevision(revision: number): Promise<void> {
    await this.#etcdctl.waitFor(
      `etcdctl watch to report revision ${revision}`,
      () => this.#readLastRevision() >= revision || null,
    );
  }

  /** @throws unless the watch has reported the write of each of these keys once, and in this order. */
  async expectEvents(stored: readonly KeyValue[]): Promise<void> {
    await this.waitForRevision(stored.at(-1)?.modRevision ?? 0);
    const events = this.#readEvents();
    for (const [i, { kv }] of events.entries()) {
      const key = atob(kv.key);
      const reported = `${key} at ${kv.mod_revision}`;
      const expected = `${stored[i]?.key} at ${stored[i]?.modRevision}`;
      expect(reported === expected, `event ${i} is ${expected}, not ${reported}`);
      expect(kv.value === toValue(key).toString('base64'), `the event of ${key} has its value`);
    }
  }

  #readLastRevision(): number {
    const { output } = this.#etcdctl;
    const last = output.slice(output.lastIndexOf('"mod_revision"'));
    return Number(/^"mod_revision":(\d+).*\n/.exec(last)?.[1] ?? 0);
  }

  #readEvents(): WatchOutput['Events'] {
    const lines = this.#etcdctl.output.match(/^\{"Header".*\n/gm) ?? [];
    return lines.flatMap((line) => (JSON.parse(line) as WatchOutput).Events ?? []);
  }
}
