import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { freeAddresses } from '../support/processes.ts';
import { findProgram, Program } from '../support/programs.ts';
import type { Follower, Setup } from './follower.ts';
import { readRecipe } from './recipes.ts';

type TraefikService = { readonly loadBalancer: { readonly servers?: { url: string }[] } };

/** Returns the tags of the manual's `doozer register` command. */
export const readTraefikTags = (): string[] =>
  [...readRecipe('Traefik', 'sh').matchAll(/-tag '([^']+)'/g)].map(([, tag = '']) => tag);

export async function startTraefik({ admin, scratch }: Setup): Promise<Follower[]> {
  const path = findProgram('traefik', "conda-forge's traefik");
  const [proxy = '', api = ''] = await freeAddresses(2);
  const recipe = readRecipe('Traefik', 'yaml', {
    '127.0.0.1:8049': admin,
    '":80"': `${proxy}\n  traefik:\n    address: ${api}`,
  });
  const additions =
    'api: {insecure: true}\nglobal: {checkNewVersion: false, sendAnonymousUsage: false}\n';
  writeFileSync(join(scratch.folder, 'traefik.yml'), recipe + additions);
  new Program(scratch, 'traefik', [path, '--configfile=traefik.yml']);
  const servers = async (): Promise<string[]> => {
    const response = await fetch(`http://${api}/api/http/services`);
    const all = (await response.json()) as (TraefikService & { readonly name: string })[];
    const web = all.find(({ name }) => name === 'web@consulcatalog');
    return (web?.loadBalancer.servers ?? []).map(({ url }) => new URL(url).host);
  };
  return [{ name: 'Traefik', proxy, servers }];
}
