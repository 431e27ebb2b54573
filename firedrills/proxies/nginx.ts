import { spawnSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { CannotRun } from '../support/cannot-run.ts';
import { freePorts, type Scratch } from '../support/processes.ts';
import { findProgram, Program } from '../support/programs.ts';
import { DrillGateway } from '../support/services/gateway.ts';
import { expect } from '../support/wait.ts';
import type { Follower, Setup } from './follower.ts';
import { readRecipe } from './recipes.ts';

const packages = "conda-forge's nginx";
/** The first version that resolves the servers of an upstream. */
const versionMin = '1.27.3';

export async function startNginx({ instancePort, node, scratch }: Setup): Promise<Follower[]> {
  const path = findProgram('nginx', packages);
  const [version = ''] = /[0-9.]+/.exec(spawnSync(path, ['-v']).stderr.toString()) ?? [];
  if (version.localeCompare(versionMin, 'en', { numeric: true }) < 0) {
    throw new CannotRun(`needs nginx ${versionMin} or later, not ${version}: install ${packages}`);
  }
  // With the recipe for older versions, requests wait or fail while the gateway restarts, so nginx
  // gets a gateway that stays up.
  const { dnsPort } = await DrillGateway.open(scratch, `doozer:?ca=${node}`);
  const resolver = { '127.0.0.1:8053': `127.0.0.1:${dnsPort}` };
  const older = { ...resolver, ':8080': `:${instancePort}` };
  return [
    await startRecipe(scratch, path, 'nginx', resolver),
    await startRecipe(scratch, path, 'nginx before 1.27.3', older),
  ];
}

async function startRecipe(
  scratch: Scratch,
  path: string,
  name: string,
  replacements: Readonly<Record<string, string>>,
): Promise<Follower> {
  const [port] = await freePorts(1);
  const proxy = `127.0.0.1:${port}`;
  const recipe = readRecipe(name, 'nginx', { ...replacements, 'listen 80;': `listen ${proxy};` });
  // nginx cannot list its servers. This location tries one after another, because each responds
  // with 404, and reports them in a header.
  const listing = `location = /missing {
    ${/proxy_pass .*;/.exec(recipe)?.[0]}
    proxy_next_upstream error http_404;
    add_header Tried $upstream_addr always;
  }`;
  const file = join(scratch.folder, `nginx-${port}`);
  const temporaryPaths = ['client_body', 'proxy', 'fastcgi', 'uwsgi', 'scgi'].map(
    (kind) => `${kind}_temp_path ${file}.${kind};`,
  );
  // By default, root's workers join the group "nobody", which Debian lacks.
  const user = process.getuid?.() === 0 ? 'user root;' : '';
  writeFileSync(
    `${file}.conf`,
    `${user} daemon off; pid ${file}.pid; error_log stderr; events {}
    http {
      access_log off; ${temporaryPaths.join(' ')}
      ${recipe.replace('location / {', (rest) => `${listing}\n${rest}`)}
    }`,
  );
  const program = new Program(scratch, `nginx-${port}`, [
    path,
    '-e',
    'stderr',
    '-c',
    `${file}.conf`,
  ]);
  // SIGKILL would leave the worker running.
  scratch.atEnd(() => program.stop('SIGTERM'));
  const servers = async (): Promise<string[]> => {
    const response = await fetch(`http://${proxy}/missing`, { method: 'HEAD' });
    // nginx stops trying with 502 if its servers change meanwhile, so the list would be incomplete.
    expect(
      response.status === 404,
      `nginx tries every server, but the status is ${response.status}`,
    );
    return response.headers.get('tried')?.match(/[0-9.]+:[0-9]+/g) ?? [];
  };
  return { name, proxy, servers };
}
