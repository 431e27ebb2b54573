import { readdirSync, readFileSync, rmSync } from 'node:fs';
import { basename } from 'node:path';
import { Machine } from '../support/machine.ts';
import type { Scratch } from '../support/processes.ts';
import { run } from '../support/root.ts';

/** A machine that can be lost together with its data. */
export type Server = {
  /**
   * The command prefix that runs a program on this machine, in the directory that serves as its
   * disk.
   */
  readonly via: readonly string[];
  /** Cuts its network, kills its processes and deletes its disk. */
  readonly lose: () => Promise<void>;
};

const bridge = 'br0';
const subnet = '10.77.0';
export const hostAddress = (nodeIndex: number): string => `${subnet}.${nodeIndex + 1}`;

/**
 * Returns the command prefix that runs the drill in a network namespace, with or without root, or
 * the reason why that is impossible.
 */
export function probeNetworkNamespace(): readonly string[] | string {
  const userFlags = process.getuid?.() === 0 ? [] : ['--user', '--map-root-user'];
  const via = ['unshare', ...userFlags, '--net'];
  // Try every operation that the drill will need.
  const machine = ['--uts', '--net', '--pid', '--mount-proc', '--fork'];
  const test = ['unshare', ...machine, 'ip', 'link', 'add', bridge, 'type', 'bridge'];
  const [command = '', ...words] = [...via, ...test];
  try {
    run(command, ...words);
    return via;
  } catch (error) {
    return (error as Error).message;
  }
}

/**
 * Creates the bridge that connects the servers. Call it once inside the drill's network namespace.
 */
export function createBridge(): void {
  run('ip', 'link', 'set', 'lo', 'up');
  run('ip', 'link', 'add', bridge, 'type', 'bridge');
  run('ip', 'address', 'add', `${subnet}.254/24`, 'dev', bridge);
  run('ip', 'link', 'set', bridge, 'up');
}

/** Creates a server with its own network and pid namespaces. */
export async function createNamespacedServer(
  scratch: Scratch,
  nodeIndex: number,
  disk: string,
): Promise<Server> {
  const machine = await Machine.make(scratch, basename(disk));
  const veth = `v${nodeIndex}`;
  // A replacement reuses the MAC address, so that the others can reach it immediately.
  const mac = `02:00:00:00:00:0${nodeIndex + 1}`;
  const end = ['name', 'eth0', 'address', mac, 'netns', String(machine.firstPid)];
  run('ip', 'link', 'add', veth, 'type', 'veth', 'peer', ...end);
  run('ip', 'link', 'set', veth, 'master', bridge, 'up');
  const [command = '', ...words] = machine.enter('-n');
  run(command, ...words, 'ip', 'address', 'add', `${hostAddress(nodeIndex)}/24`, 'dev', 'eth0');
  run(command, ...words, 'ip', 'link', 'set', 'eth0', 'up');
  return {
    via: machine.enter('-p', '-m', '-u', '-n', `--wd=${disk}`),
    lose: async () => {
      // Cut the network first, or the others would see the connections close.
      run('ip', 'link', 'delete', veth);
      await machine.kill();
      rmSync(disk, { recursive: true });
    },
  };
}

/** The fallback without namespaces: a group of processes that are killed together. */
export function createFallbackServer(scratch: Scratch, disk: string): Server {
  const mark = `DOOZER_DRILL_SERVER=${disk}`;
  const kill = (): void => {
    for (let all = findMarkedProcesses(mark); all.length > 0; all = findMarkedProcesses(mark)) {
      for (const pid of all) process.kill(pid, 'SIGKILL');
    }
  };
  scratch.atEnd(async () => kill());
  return {
    via: ['env', '-C', disk, mark],
    lose: async () => {
      kill();
      rmSync(disk, { recursive: true });
    },
  };
}

/** Returns the processes that have `mark` in their environment. */
const findMarkedProcesses = (mark: string): number[] =>
  readdirSync('/proc')
    .filter((name) => /^\d+$/.test(name))
    .filter((pid) => {
      try {
        return readFileSync(`/proc/${pid}/environ`, 'utf8').split('\0').includes(mark);
      } catch {
        return false;
      }
    })
    .map(Number);
