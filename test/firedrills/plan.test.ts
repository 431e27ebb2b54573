import { readdirSync, readFileSync } from 'node:fs';
import { expect, it, onTestFinished, vi } from 'vitest';
import { checkNeeds, standardTimeoutMs } from '../../firedrills/support/plan.ts';

it('lists every drill in the README, and gives each a plan', () => {
  const listed = readFileSync('firedrills/README.md', 'utf8').matchAll(/^\| \[([\w-]+)\]/gm);
  const names = readdirSync('firedrills').filter((name) => !/\.|^support$/.test(name));
  expect(Array.from(listed, ([, name]) => name).sort()).toEqual(names.sort());
  for (const name of names)
    expect(readFileSync(`firedrills/${name}/drill.ts`, 'utf8')).toContain('export const drillPlan');
});

it('names a missing program and its package', () => {
  vi.stubEnv('PATH', '/nonexistent');
  onTestFinished(() => void vi.unstubAllEnvs());
  const plan = { needs: ['ip'], inAll: 'alone', timeoutMs: standardTimeoutMs } as const;
  expect(() => checkNeeds(plan)).toThrow('needs ip: install iproute2');
});
