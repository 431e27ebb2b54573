type Problem = { readonly name: string; readonly cause: string; readonly next: string };

/** The fields of `doozer status --json` that the drill reads. */
export type Status = {
  readonly verdict: string;
  readonly problems: readonly Problem[];
  readonly warnings?: readonly Problem[];
  readonly members: readonly { address: string; part: string; slot: string | null }[];
  readonly replicas: readonly unknown[];
};

/** Writes SERVICED for the addresses of the nodes that the operator is working on. */
export function listAdvice(status: Status | null, serviced: readonly string[] = []): string[] {
  if (status === null) return ['no node responds'];
  return [...status.problems, ...(status.warnings ?? [])].map(({ cause, name, next }) =>
    `${name}: ${cause} -> ${next}`.replace(/[\d.]+:8046/g, (address) =>
      serviced.includes(address) ? 'SERVICED' : address,
    ),
  );
}
