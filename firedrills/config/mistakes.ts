// An operator's mistakes, against a service for each schema library.
import { fileURLToPath } from 'node:url';
import type { DrillCluster } from '../support/cluster.ts';
import type { Scratch } from '../support/processes.ts';
import { Program } from '../support/programs.ts';
import { expect, until } from '../support/wait.ts';

const path = '/config/billing.yaml';
const libraries = ['zod', 'valibot', 'arktype'];
const serviceFile = fileURLToPath(new URL('./schema-service.ts', import.meta.url));

export async function makeMistakes(
  scratch: Scratch,
  cluster: DrillCluster,
  places: number[],
): Promise<void> {
  /** Runs a command, and requires its status and a part of what it prints. Returns the output. */
  const run = async (
    line: string,
    expectedStatus: number,
    part: string,
    input?: string,
  ): Promise<string> => {
    const { status, stderr, stdout } = await cluster.doozer(places, line.split(' '), input);
    const text = stdout + stderr;
    expect(
      status === expectedStatus && text.includes(part),
      `"${line}" exits with ${expectedStatus} and prints "${part}", not ${status}: ${text}`,
    );
    return text;
  };
  const write = async (line: string, input?: string): Promise<string> =>
    /"revision":(\d+)/.exec(await run(`${line} --json`, 0, '"written":true', input))?.[1] ?? '';
  const withoutWorkers = await write(`config apply ${path}`, 'banner: /dev/null\n');
  const withFour = await write(`config set ${path} workers 4`);
  const services = libraries.map(
    (library, place) =>
      new Program(scratch, library, [
        process.execPath,
        serviceFile,
        library,
        path,
        cluster.address(place),
      ]),
  );
  const all = `--min-programs ${libraries.length}`;
  await until('a service of each library follows', 30_000, async () => {
    const { status } = await cluster.doozer(places, `config status ${path} ${all}`.split(' '));
    return status === 0 || null;
  });

  await run(`config set ${path} banner /missing --dry-run`, 1, '3 of 3 programs reject it');
  await run(
    `config set ${path} maintenence true ${all}`,
    1,
    'no program reads maintenence through its schema; did you mean maintenance?',
  );
  await run(`config apply /config/billing.yml ${all}`, 1, `did you mean ${path}?`, 'workers: 1\n');
  await run(`config set ${path} workers 8`, 0, 'in use by 3 of 3 programs');
  await run(`config rollback ${path} --to ${withoutWorkers}`, 1, '3 of 3 programs reject it');
  await run(`config rollback ${path} --to ${withFour}`, 0, 'in use by 3 of 3 programs');
  await run(`undo ${path} --to ${withoutWorkers} --yes`, 1, '3 of 3 programs reject it');

  for (const [i, service] of services.entries()) {
    const expected = '4,8,4';
    const used = Array.from(
      service.output.matchAll(/^using (\d+)$/gm),
      ([, count]) => count,
    ).join();
    expect(used === expected, `the service with ${libraries[i]} has used ${expected}, not ${used}`);
    await service.stop('SIGTERM');
  }
}
