import { spawn } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import { UsageError } from '../support/options.ts';
import { type DrillPlan, minuteMs } from '../support/plan.ts';
import type { Scratch } from '../support/processes.ts';
import type { Reporter } from '../support/reporter.ts';
import { expect, until } from '../support/wait.ts';
import { bugs, faultyDirectory, faultyName, protections } from './bugs.ts';
import { Shop } from './shop.ts';
import { Site } from './site.ts';

export const drillPlan: DrillPlan = {
  needs: [],
  inAll: 'omitted',
  timeoutMs: () => 20 * minuteMs,
};

const catalogue = { '/shop/catalogue/hat': '12', '/shop/catalogue/scarf': '30' };

export async function drill(
  scratch: Scratch,
  reporter: Reporter,
  argv: readonly string[],
): Promise<void> {
  const only = argv.includes('--only') ? argv[argv.indexOf('--only') + 1] : null;
  const names = Object.keys(bugs).filter((name) => only === null || name === only);
  if (names.length === 0)
    throw new UsageError(`--only needs one of ${Object.keys(bugs).join(', ')}`);
  const site = await Site.start(scratch, names.length);
  try {
    const faulty = await site.addAccount(faultyName, `${faultyDirectory}/**`);
    const shop = await site.addAccount('shop', '/shop/**', '/service/shop/**');
    for (const name of names) {
      // The history must protect the shop without any setting, so this bug comes first.
      const isProtected = name !== 'rewrites' && !argv.includes('--unprotected');
      for (const args of isProtected ? protections : []) await site.run(args);
      await runBug(site, reporter, name, { faulty, shop });
    }
  } finally {
    await site.client.close();
  }
}

async function runBug(
  site: Site,
  reporter: Reporter,
  name: string,
  secrets: { readonly faulty: string; readonly shop: string },
): Promise<void> {
  for (const [path, body] of Object.entries(catalogue)) await site.client.set(path, body);
  await site.run(['rm', '-rf', '/shop/catalogue'], secrets.shop);
  const shop = await Shop.start({ addresses: site.addresses, secret: secrets.shop });
  const program = fileURLToPath(new URL('faulty.ts', import.meta.url));
  const faulty = spawn(process.execPath, ['--no-warnings', program, name, ...site.addresses], {
    env: { ...process.env, SECRET: secrets.faulty },
    stdio: ['ignore', 'pipe', 'inherit'],
  });
  site.scratch.atEnd(async () => void faulty.kill('SIGKILL'));
  let output = '';
  faulty.stdout.on('data', (chunk: Buffer) => {
    output += chunk;
  });
  let replacedMs: number;
  try {
    await until(`the bug "${name}" to show`, minuteMs, () => output.includes('ready\n') || null);
    reporter.log(`${name}: ${output.split('\n')[0]}`);
    replacedMs = await site.replaceVoter();
    await site.run(['undo', '--last', '--yes'], secrets.shop);
    for (const [path, body] of Object.entries(catalogue))
      expect((await site.client.get(path))?.text() === body, `the undo restores ${path}`);
    expect(faulty.exitCode === null, 'the faulty application ran throughout');
  } finally {
    await shop.stop();
  }
  faulty.kill('SIGKILL');
  await site.run(['access', 'evict', faultyName]);
  const leases = await site.client.admin.leases();
  expect(!leases.some(({ owner }) => owner === faultyName), 'the eviction ends its leases');
  await site.client.deleteTree(faultyDirectory);
  reporter.result(
    `${name}: a voter was replaced in ${replacedMs} ms; the shop had no error in ${shop.rounds} rounds, of which the slowest took ${Math.round(shop.slowestRoundMs)} ms`,
  );
}
