import { locateRecipe } from '../../recipes/run.ts';
import { checkRead } from '../rules.ts';
import type { Outage } from '../table.ts';
import { type Rows, type Tools, untilNotQuiet } from './kinds.ts';
import { hasFailed, type Program, startAround, startScript } from './programs.ts';

const startRecipe = (tools: Tools, name: string, ...args: string[]) =>
  startScript(tools, locateRecipe(name), ...args);

/** Rule 4. A recipe that was working must also survive the outage, as its first lines promise. */
async function untilResumed(
  { column }: Outage,
  program: Program,
  hasResumed: () => boolean | Promise<boolean>,
): Promise<boolean> {
  const status = await untilNotQuiet(async () =>
    (await hasResumed()) ? 'resumed' : hasFailed(program) ? 'failed' : 'quiet',
  );
  if (status === 'failed' && column.moment === 'during' && column.retains === 'all')
    throw new Error(`it failed, although it is meant to survive an outage: ${program.getErrors()}`);
  return status === 'resumed';
}

const countFiles = ({ cluster }: Tools, glob: string) =>
  cluster.use(async (client) => (await client.walk(glob).toArray()).length);

export const recipeRows: Rows = {
  flags: async (tools, outage) => {
    const start = () => startRecipe(tools, 'flags');
    const flags = await startAround(outage, start, ({ getOutput }) => getOutput() !== '');
    const isOff = () => flags.getOutput().endsWith('off\n');
    checkRead(outage.column, flags.getOutput().includes('off') ? 'missing' : 'found');
    await tools.cluster.use((client) => client.set('/flags/new-cart', '0'));
    await untilResumed(outage, flags, isOff);
  },

  leader: async (tools, outage) => {
    const listCandidates = () =>
      tools.cluster.use((client) => client.walk('/leader/report/*').toArray());
    const start = (name: string) => () => startRecipe(tools, 'leader', name);
    const other = outage.column.moment === 'during' ? start('two')() : null;
    const isWorking = async () =>
      (await listCandidates()).length >= (other?.status === null ? 2 : 1);
    const leader = await startAround(outage, start('one'), isWorking);
    await tools.cluster.use((client) => client.delete('/report'));
    await untilResumed(outage, leader, async () => {
      const names = (await listCandidates()).map((file) => file.text());
      const isOtherQuiet = other !== null && !hasFailed(other) && !names.includes('two');
      return names.includes('one') && !isOtherQuiet && (await countFiles(tools, '/report')) > 0;
    });
  },
};
