import { Resolver } from 'node:dns/promises';
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { join } from 'node:path';
import { EtcdVoters } from '../support/etcd-voters.ts';
import { buildGoProgram } from '../support/go.ts';
import { type DrillPlan, standardTimeoutMs } from '../support/plan.ts';
import { freePorts, type Scratch } from '../support/processes.ts';
import { findProgram, Program } from '../support/programs.ts';
import type { Reporter } from '../support/reporter.ts';
import { pause, until } from '../support/wait.ts';

export const drillPlan: DrillPlan = {
  needs: ['go', 'coredns', 'traefik'],
  inAll: 'omitted',
  timeoutMs: standardTimeoutMs,
};

const downMs = 1500;

/** A running program that reads its configuration from etcd keys. */
type Consumer = {
  /** Writes a change through the etcd API, and waits until the program serves it. */
  readonly change: (round: number) => Promise<void>;
};

/** Runs CoreDNS, Traefik and etcd's Go client while doozer nodes are killed. */
export async function drill(scratch: Scratch, reporter: Reporter): Promise<void> {
  const coredns = findProgram('coredns', "conda-forge's coredns");
  const traefik = findProgram('traefik', "conda-forge's traefik");
  const concurrency = await buildGoProgram(scratch, 'firedrills/etcd-clients/concurrency.go');
  const voters = await EtcdVoters.start(scratch, reporter);
  const consumers = [
    await startCoreDns(scratch, voters, coredns),
    await startTraefik(scratch, voters, traefik),
  ];
  const go = new Program(scratch, 'concurrency', [concurrency, voters.endpoints.join()]);
  await until('the Go program to connect', 10_000, () => go.output.includes('running') || null);

  let rounds = 0;
  const changeAll = async (): Promise<void> => {
    rounds += 1;
    for (const consumer of consumers) await consumer.change(rounds);
  };
  await changeAll();
  for (const index of [0, 1, 2]) {
    await voters.kill(index);
    await changeAll();
    reporter.log(`CoreDNS and Traefik served a change while node ${index} was down`);
    await pause(downMs);
    await voters.restart();
  }
  await voters.kill(0, 1, 2);
  await voters.restart();
  await changeAll();
  reporter.result(
    `CoreDNS and Traefik served ${rounds} changes, the last after all nodes were killed`,
  );
  await go.stop('SIGTERM');
  reporter.result(`Go client: ${/^done: (.*)$/m.exec(await go.finish())?.[1]}`);
}

async function startCoreDns(scratch: Scratch, voters: EtcdVoters, path: string): Promise<Consumer> {
  const [port] = await freePorts(1);
  const urls = voters.endpoints.map((endpoint) => `http://${endpoint}`).join(' ');
  const corefile = `drill.test:${port} {\n bind 127.0.0.1\n errors\n etcd {\n  path /skydns\n  endpoint ${urls}\n }\n}\n`;
  writeFileSync(join(scratch.folder, 'Corefile'), corefile);
  new Program(scratch, 'coredns', [path, '-conf', 'Corefile']);
  const resolver = new Resolver({ timeout: 1000, tries: 1 });
  resolver.setServers([`127.0.0.1:${port}`]);
  return {
    change: async (round) => {
      await voters.put(`/skydns/test/drill/web/${round}`, `{"host":"192.0.2.${round}"}`);
      await until(`CoreDNS to return ${round} addresses`, 10_000, async () => {
        const addresses = await resolver.resolve4('web.drill.test');
        return (addresses.length === round && addresses.includes(`192.0.2.${round}`)) || null;
      });
    },
  };
}

async function startTraefik(scratch: Scratch, voters: EtcdVoters, path: string): Promise<Consumer> {
  const [port, backendPort] = await freePorts(2);
  const backend = createServer((request, response) => response.end(request.url));
  await once(backend.listen(backendPort, '127.0.0.1'), 'listening');
  scratch.atEnd(async () => void backend.close());
  const service = 'traefik/http/services/web/loadbalancer/servers/0/url';
  await voters.put(service, `http://127.0.0.1:${backendPort}`);
  await voters.put('traefik/http/routers/web/service', 'web');
  new Program(scratch, 'traefik', [
    path,
    `--entrypoints.web.address=127.0.0.1:${port}`,
    `--providers.etcd.endpoints=${voters.endpoints.join()}`,
    '--providers.providersthrottleduration=100ms',
    '--global.checknewversion=false',
    '--global.sendanonymoususage=false',
  ]);
  return {
    change: async (round) => {
      await voters.put('traefik/http/routers/web/rule', `Path(\`/${round}\`)`);
      await until(`Traefik to route /${round}`, 15_000, async () => {
        const response = await fetch(`http://127.0.0.1:${port}/${round}`);
        return (await response.text()) === `/${round}` || null;
      });
    },
  };
}
