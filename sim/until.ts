import { Violation } from './witness.ts';
import type { World } from './world.ts';

const pollMs = 25;

export const sleep = (world: World, ms: number): Promise<void> =>
  new Promise((resolve) => world.after(ms, resolve));

/**
 * Resolves once `condition` holds. On a timeout, throws a violation of `checker` that includes
 * `description`.
 */
export async function until(
  world: World,
  condition: () => boolean,
  description: string,
  withinMs: number,
  checker = 'progress',
): Promise<void> {
  const endMs = world.nowMs + withinMs;
  while (!condition()) {
    if (world.nowMs >= endMs) {
      throw new Violation(checker, `timed out after ${withinMs} ms waiting until ${description}`);
    }
    await sleep(world, pollMs);
  }
}
