// The exports of nodes.mjs that TypeScript files use. The compiler cannot declare the inferred type of
// `startNode`, which contains a class with private members.
import type { Client } from '../../src/client/connect/index.ts';

export const nodeEnv: Record<string, string>;
export function connectTo(...addresses: string[]): Promise<Client>;
