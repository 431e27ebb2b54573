import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { isListening, type Scratch, top } from '../processes.ts';
import { Program } from '../programs.ts';
import { type Flags, type MemberPlan, toServerArguments } from './launch.ts';

export const doozerEtcd: readonly string[] = [process.execPath, join(top, 'bin', 'doozer-etcd.js')];

const probeMs = 2000;
/** As systemd does, the drill kills a server that does not stop in time. */
const stopMs = 15_000;

/** One machine. As in a unit file, its settings stay until a step changes them. */
export class Member implements MemberPlan {
  readonly name: string;
  directory: string;
  clientUrl = '';
  peerUrl = '';
  /** Serves the probes without TLS, as in kubeadm's manifest. */
  metricsUrl = '';
  initialFlags: Flags = {};
  flags: Flags = {};
  variables: Record<string, string> = {};
  /** `null` unless the server runs. */
  program: Program | null = null;
  /** True from a start until the operator stops the server, even if it exits by itself. */
  isEnabled = false;
  /** The keys that this data directory is known to contain. */
  received = new Set<string>();
  /** The keys that a restore of this data directory should have discarded. */
  rolledBack: readonly string[] = [];
  /** The id under which this data directory has voted, if that is known. */
  voterId: string | null = null;
  /** The ids whose log and vote were deleted. */
  readonly wipedIds = new Set<string>();
  readonly #scratch: Scratch;
  readonly #logName: string;
  readonly #command: readonly string[];

  constructor(scratch: Scratch, label: string, name: string, command: readonly string[]) {
    this.name = name;
    this.directory = join(scratch.folder, label, name);
    this.#scratch = scratch;
    this.#logName = join(label, name);
    this.#command = command;
  }

  start(command: readonly string[] = this.#command): Program {
    if (this.program !== null) return this.program;
    const args = toServerArguments(this, { ...this.initialFlags, ...this.flags });
    const env = { ...process.env, ...this.variables };
    const program = new Program(this.#scratch, this.#logName, [...command, ...args], { env });
    this.program = program;
    this.isEnabled = true;
    void program.ended.then(() => {
      this.program = null;
    });
    return program;
  }

  async stop(signal: 'SIGKILL' | 'SIGTERM' = 'SIGTERM'): Promise<void> {
    this.isEnabled = false;
    await (signal === 'SIGKILL' ? this.program?.kill() : this.program?.end(stopMs));
  }

  deleteData(): void {
    rmSync(this.directory, { recursive: true, force: true, maxRetries: 3 });
    this.received = new Set();
    this.rolledBack = [];
    if (this.voterId !== null) this.wipedIds.add(this.voterId);
  }

  async passesProbe(path = '/health'): Promise<boolean> {
    if (this.program === null) return false;
    try {
      const response = await fetch(this.metricsUrl + path, {
        signal: AbortSignal.timeout(probeMs),
      });
      await response.arrayBuffer();
      return response.ok;
    } catch {
      return false;
    }
  }

  isListening(): Promise<boolean> {
    return isListening(new URL(this.peerUrl).host);
  }
}
