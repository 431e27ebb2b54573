import { createInterface } from 'node:readline';
import { must } from '../../src/base/index.ts';
import type { Subprocess } from '../support/subprocess.ts';
import { expect, nowMs, pause, until } from '../support/wait.ts';
import type { ControlPlane } from './control-plane.ts';
import { createNamespace, resourcePath } from './features.ts';

const namespace = 'watched';
const path = resourcePath(namespace, 'configmaps');
const writeIntervalMs = 20;
const outageMsMax = 60_000;

/** Creates, changes and deletes objects one after another, while `kubectl get -w` reports them. */
export class WatchedLoad {
  /** The longest time that one write took, including its retries. */
  longestWriteMs = 0;
  readonly #kubernetes: ControlPlane;
  readonly #kubectl: Subprocess;
  readonly #expected: string[] = [];
  readonly #reported: string[] = [];
  #errorOutput = '';
  #isStopping = false;
  #writing: Promise<void> = Promise.resolve();

  private constructor(kubernetes: ControlPlane) {
    this.#kubernetes = kubernetes;
    const kubectl = kubernetes.startKubectl([
      ...['get', 'configmaps', '-n', namespace, '-l', 'load', '-w', '--output-watch-events'],
      ...['-o', 'jsonpath={.type} {.object.metadata.name} {.object.data.step}{"\\n"}'],
    ]);
    const stdout = must(kubectl.child.stdout, 'kubectl writes to a pipe');
    createInterface(stdout).on('line', (line) => this.#reported.push(line));
    kubectl.child.stderr?.on('data', (chunk: Buffer) => {
      this.#errorOutput += chunk;
    });
    this.#kubectl = kubectl;
  }

  static async start(kubernetes: ControlPlane): Promise<WatchedLoad> {
    await createNamespace(kubernetes, namespace);
    const load = new WatchedLoad(kubernetes);
    // kubectl starts with a list. Once it has printed this object, it reports every change.
    await load.#create('marker');
    await load.#waitForReports(1);
    load.#writing = load.#writeUntilStopped();
    // `stop` reports the failure.
    load.#writing.catch(() => {});
    return load;
  }

  /** Waits until kubectl has reported writes that start after this call. */
  waitForProgress(): Promise<void> {
    return this.#waitForReports(this.#expected.length + 10);
  }

  /** Returns the number of events. @throws unless kubectl reported each write once and in order. */
  async stop(): Promise<number> {
    this.#isStopping = true;
    await this.#writing;
    await this.#waitForReports(this.#expected.length);
    this.#kubectl.signal('SIGTERM');
    const at = this.#reported.findIndex((line, i) => line !== this.#expected[i]);
    expect(at < 0, `event ${at} is "${this.#expected[at]}", not "${this.#reported[at]}"`);
    return this.#reported.length;
  }

  async #waitForReports(count: number): Promise<void> {
    await until(`kubectl to report ${count} events`, outageMsMax, () =>
      this.#reported.length >= count || !this.#kubectl.isRunning ? true : null,
    );
    expect(this.#kubectl.isRunning, `kubectl get -w is still running (${this.#errorOutput})`);
  }

  async #writeUntilStopped(): Promise<void> {
    for (let n = 0; !this.#isStopping; n++) {
      const name = `object-${n}`;
      await this.#create(name);
      await this.#write('PATCH', `${path}/${name}`, { data: { step: '2' } }, 200);
      this.#expected.push(`MODIFIED ${name} 2`);
      await this.#write('DELETE', `${path}/${name}`, undefined, 404);
      this.#expected.push(`DELETED ${name} 2`);
    }
  }

  async #create(name: string): Promise<void> {
    const object = { metadata: { name, labels: { load: '' } }, data: { step: '1' } };
    await this.#write('POST', path, object, 409);
    this.#expected.push(`ADDED ${name} 1`);
  }

  /** @param repeatedStatus  the status of a retry after an attempt that took effect. */
  async #write(method: string, url: string, body: unknown, repeatedStatus: number): Promise<void> {
    const startMs = nowMs();
    let attempts = 0;
    const attempt = async () => {
      const isRetry = attempts++ > 0;
      const { status, body: response } = await this.#kubernetes.api.send(method, url, body);
      if (status < 300 || (isRetry && status === repeatedStatus)) return true;
      throw new Error(response);
    };
    await until(`${method} ${url} to succeed`, outageMsMax, attempt, 100);
    this.longestWriteMs = Math.max(this.longestWriteMs, Math.round(nowMs() - startMs));
    await pause(writeIntervalMs);
  }
}
