import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Scratch } from '../support/processes.ts';
import { Program } from '../support/programs.ts';
import { until } from '../support/wait.ts';
import type { StopWriters, Write } from './check.ts';

type Call = Pick<Write, 'value' | 'address' | 'error'> & { readonly isLate: boolean };

export const goClients = { plain: 'Go client', late: 'Go client with late timers' } as const;

/** Runs `program`, which was built from writers.go. */
export async function startGoWriters(
  scratch: Scratch,
  program: string,
  endpoints: readonly string[],
): Promise<StopWriters> {
  const report = join(scratch.folder, 'go-calls.jsonl');
  const go = new Program(scratch, 'writers', [program, report, ...endpoints]);
  await until('the Go program to start', 10_000, () => go.output.includes('running') || null);
  return async () => {
    await go.stop('SIGTERM');
    await go.finish();
    const lines = readFileSync(report, 'utf8').trimEnd().split('\n');
    return lines.map((line) => toWrite(JSON.parse(line)));
  };
}

function toWrite({ isLate, ...call }: Call): Write {
  const client = isLate ? goClients.late : goClients.plain;
  return { ...call, client, outcome: toOutcome(call.error) };
}

/** Of a node's errors, only a timeout may follow an effect. The client's own errors prove nothing. */
function toOutcome(error: string): Write['outcome'] {
  if (error === '') return 'acknowledged';
  return /etcdserver: (?!request timed out)/.test(error) ? 'none' : 'unknown';
}
