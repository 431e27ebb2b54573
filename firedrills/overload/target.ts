import { readFileSync } from 'node:fs';
import { Worker } from 'node:worker_threads';
import { must } from '../../src/base/index.ts';
import { type Client, connect } from '../../src/client/connect/index.ts';
import { expectHealthy, limitMemory } from '../support/health.ts';
import { type Doozerd, freePorts, type Scratch } from '../support/processes.ts';
import { expect, nowMs, pause, until } from '../support/wait.ts';
import { host, type Ports } from './connection.ts';
import { type DataIds, queryCatalog, writeData } from './data.ts';

/** Computed before the load enlarges this process, by which `limitMemory` calibrates. */
const smallMachine =
  process.platform === 'linux'
    ? [...limitMemory(1024), 'env', 'NODE_OPTIONS=--max-old-space-size=256']
    : [];
const bystanderRoundMsMax = 2000;
/** The bystander and the drill's own clients hold less than this. */
const idleAccountBytesMax = 64 * 1024;
const streamsSample = 'doozer_client_memory_bytes{stage="streams"}';
const faultCounters = ['doozer_internal_errors_total', 'doozer_value_blocking_reads_total'];

/** The node under load, with its data and its bystander. */
export class Target {
  readonly node: Doozerd;
  readonly ports: Ports;
  readonly client: Client;
  readonly ids: DataIds;
  #bystander: Worker | null = null;
  #bystanderError: Error | null = null;
  #roundsMs: number[] = [];
  /** The catalog's copy of /service, which counts as `streams` and outlasts its queries. */
  #catalogBytes = 0;

  private constructor(node: Doozerd, ports: Ports, client: Client, ids: DataIds) {
    this.node = node;
    this.ports = ports;
    this.client = client;
    this.ids = ids;
  }

  static async start(scratch: Scratch): Promise<Target> {
    const [main = 0, etcd = 0, web = 0] = await freePorts(3);
    const [ports, address] = [{ main, etcd, web }, `${host}:${main}`];
    const node = scratch.doozerd(
      address,
      ['--listen', address, '--etcd', `${host}:${etcd}`, '--web', `${host}:${web}`, '--web-edit'],
      smallMachine,
    );
    const isHealthy = async () => (await fetch(`http://${host}:${etcd}/health`)).ok || null;
    await until('the node to start', 20_000, isHealthy);
    const client = await connect({ addresses: [address] });
    const target = new Target(node, ports, client, await writeData(client, ports));
    target.#catalogBytes = must((await target.#readSamples()).get(streamsSample), streamsSample);
    await target.#startBystander();
    return target;
  }

  async #startBystander(): Promise<void> {
    await this.#bystander?.terminate();
    this.#bystanderError = null;
    this.#roundsMs = [];
    const workerData = { ports: this.ports, pid: this.node.pid };
    this.#bystander = new Worker(new URL('bystander.ts', import.meta.url), { workerData });
    this.#bystander.on('message', (ms: number) => this.#roundsMs.push(ms));
    this.#bystander.on('error', (error: Error) => {
      this.#bystanderError = error;
    });
    await this.checkBystander();
  }

  /** Prepares for the next case after a failed one. Returns false if that needs a new node. */
  async tryRecover(): Promise<boolean> {
    try {
      await this.checkRecovery();
      await this.#startBystander();
      return true;
    } catch {
      return false;
    }
  }

  async stop(): Promise<void> {
    await this.#bystander?.terminate();
    await this.node.kill();
    await this.client.close();
  }

  /** Waits until the node has nothing left to do, or for `withinMs`. */
  async waitUntilIdle(withinMs: number): Promise<void> {
    const endMs = nowMs() + withinMs;
    for (let idleCount = 0; idleCount < 5 && nowMs() < endMs && this.node.isRunning;) {
      const isAsleep = readFileSync(`/proc/${this.node.pid}/stat`, 'latin1').includes(') S ');
      idleCount = isAsleep ? idleCount + 1 : 0;
      await pause(5);
    }
  }

  /** Waits for the bystander to complete a round. Returns the longest one since the last call. */
  async checkBystander(): Promise<number> {
    const count = this.#roundsMs.length + 1;
    const isOver = () => this.#roundsMs.length >= count || this.#bystanderError;
    await until('a round of the bystander', 10_000, isOver, 5);
    expect(this.#bystanderError === null, `the bystander succeeds: ${this.#bystanderError}`);
    const longestMs = Math.round(Math.max(...this.#roundsMs.splice(0)));
    expect(
      longestMs < bystanderRoundMsMax,
      `the bystander is served, but waited ${longestMs} ms of CPU time`,
    );
    return longestMs;
  }

  /** Checks the node after the load's connections have closed. */
  async checkRecovery(): Promise<void> {
    expectHealthy(this.node);
    const { value: samples } = await until('the memory to be released', 10_000, async () => {
      // Otherwise the copy might have expired, and a leak of its size would pass.
      await queryCatalog(this.ports);
      const read = await this.#readSamples();
      for (const [name, bytes] of read) {
        if (!name.startsWith('doozer_client_memory_bytes')) continue;
        const heldBytes = name === streamsSample ? bytes - this.#catalogBytes : bytes;
        expect(heldBytes <= idleAccountBytesMax, `${name} is released, but holds ${heldBytes}`);
      }
      return read;
    });
    for (const [name, count] of samples) {
      if (faultCounters.some((counter) => name.startsWith(counter)))
        expect(count === 0, `${name} is 0, but it is ${count}`);
    }
  }

  /** Returns the node's metrics by name, including the labels. */
  async #readSamples(): Promise<Map<string, number>> {
    const text = await (await fetch(`http://${host}:${this.ports.main}/metrics`)).text();
    for (const name of faultCounters)
      expect(text.includes(`# TYPE ${name} `), `the node has the metric ${name}`);
    const samples = text.matchAll(/^(doozer_.*) (\S+)$/gm);
    return new Map(samples.map(([, name = '', value]) => [name, Number(value)]));
  }
}
