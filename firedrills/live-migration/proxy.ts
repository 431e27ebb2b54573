import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { top } from '../support/processes.ts';
import { Program } from '../support/programs.ts';
import { expect, until } from '../support/wait.ts';
import { doozerCheckPort, proxyIp, type Side, type Sides } from './sides.ts';

const documentedFile = join(top, 'docs', 'operations', 'deploy', 'haproxy-migration.cfg');

export const proxyUrl = `https://${proxyIp}:2379`;

/** HAProxy, with the documented configuration and the drill's addresses. */
export class Haproxy {
  readonly #program: Program;

  constructor(sides: Sides) {
    writeFileSync(join(sides.scratch.folder, 'haproxy.cfg'), fillIn(sides));
    this.#program = new Program(sides.scratch, 'haproxy', ['haproxy', '-db', '-f', 'haproxy.cfg']);
  }

  /** Waits until all servers of `side` are up, and all others are down. */
  async waitUntilRoutingTo(side: Side): Promise<void> {
    const isRouting = (): true => {
      const { output } = this.#program;
      const changes = output.matchAll(/Server etcd\/(\w+) is (UP|DOWN)/g);
      const stateByName = new Map(Array.from(changes, ([, name, state]) => [name, state]));
      for (const each of ['etcd', 'doozer'])
        for (const name of [1, 2, 3].map((number) => `${each}${number}`)) {
          // HAProxy starts with every server up, and reports only changes.
          const isUp = stateByName.get(name) !== 'DOWN';
          if (isUp !== (each === side)) throw new Error(`${name}: ${output.slice(-500)}`);
        }
      return true;
    };
    await until(`HAProxy to route only to ${side}`, 30_000, isRouting, 100);
  }

  expectMirrorNeverUp(): void {
    const [line] = /Server etcd\/doozer\d is UP.*/.exec(this.#program.output) ?? [];
    expect(line === undefined, `the mirror never passes /health (${line})`);
  }
}

function fillIn({ etcd, store }: Sides): string {
  const toHost = (url: string): string => new URL(url).host;
  const replacements: (readonly [string, string])[] = [
    ['10.0.0.100:2379', toHost(proxyUrl)],
    ...etcd.founders.map(({ clientUrl, metricsUrl }, i): [string, string] => [
      `10.0.0.${11 + i}:2379 port 2381`,
      `${toHost(clientUrl)} port ${new URL(metricsUrl).port}`,
    ]),
    ...store.urls.map((url, i): [string, string] => [
      `10.0.0.${21 + i}:2379 port 2381`,
      `${toHost(url)} port ${doozerCheckPort}`,
    ]),
  ];
  let config = readFileSync(documentedFile, 'utf8');
  for (const [example, actual] of replacements) {
    expect(config.includes(example), `${documentedFile} contains ${example}`);
    config = config.replace(example, actual);
  }
  // Without this, a changed example address would receive health checks.
  expect(!config.includes('10.0.0.'), `the drill replaces every address in ${documentedFile}`);
  return config;
}
