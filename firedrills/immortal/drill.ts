import { numbersGiven } from '../support/options.ts';
import type { Scratch } from '../support/processes.ts';
import { endWithOuter, runInside } from '../support/run-inside.ts';
import type { Story } from '../support/story.ts';
import { layCables, ownNetwork } from './servers.ts';
import { Town } from './town.ts';

/** Set in the process that runs inside the drill's network namespace. */
const insideVariable = 'DOOZER_DRILL_NETWORK';

/**
 * Kills the program, its supervisor and watchdog, and whole machines. Exactly one shop must soon
 * run again, with its orders.
 */
export async function drill(
  scratch: Scratch,
  story: Story,
  words: readonly string[],
): Promise<void> {
  const { rounds, seconds } = numbersGiven(words, { rounds: 5, seconds: 70 });
  const isInside = process.env[insideVariable] !== undefined;
  const via = isInside ? null : ownNetwork();
  if (Array.isArray(via)) {
    return runInside(scratch, story, via, ['immortal', ...words], { [insideVariable]: '1' });
  }
  if (isInside) {
    endWithOuter();
    layCables();
  } else {
    story.tell(
      `network namespaces are unavailable, so each machine is a group of processes that are killed together: ${via}`,
    );
  }
  const town = await Town.open(scratch, story, isInside);
  if (seconds > 0) await town.loseProcesses(seconds);
  for (let round = 1; round <= rounds; round++) {
    if (round % 5 === 0) await town.loseServer(true);
    else if (round % 5 === 4) await town.loseBystander();
    else await town.loseServer(false);
  }
  await town.close();
}
