// Runs one column of the table. All rows share one cluster and one outage.
import type { Cluster, Column } from './states.ts';

/** `pending` means that the call had not ended when the cluster had returned and requests had timed out. */
export type Outcome<T = unknown> =
  | { readonly kind: 'value'; readonly value: T }
  | { readonly kind: 'error'; readonly error: any }
  | { readonly kind: 'pending' };

export type Outage = {
  readonly column: Column;
  /** Resolves once the cluster is in the state. */
  readonly entered: Promise<void>;
  /** True once the cluster has returned. */
  readonly isOver: () => boolean;
  /**
   * Waits until all rows are prepared, and makes the call at the column's moment. Resolves with its
   * outcome after the cluster has returned. A row calls this exactly once.
   */
  readonly around: <T>(call: () => T | Promise<T>) => Promise<Outcome<T>>;
};

/** Prepares a call, makes it with `outage.around`, and throws if the outcome breaks a rule. */
export type Row<Tools> = (tools: Tools, outage: Outage) => Promise<void>;

export type Rig<Tools> = {
  readonly cluster: Cluster;
  /** `directory` is a path that only this row uses. */
  readonly createTools: (directory: string) => Tools;
  /** Lets the calls get under way, but not for so long that they all end. */
  readonly letCallsStart: () => Promise<void>;
};

function createGate() {
  let open = () => {};
  const opened = new Promise<void>((resolve) => {
    open = resolve;
  });
  return { open, opened };
}

/** Returns a line for each row that broke a rule. */
export async function runColumn<Tools>(
  { cluster, createTools, letCallsStart }: Rig<Tools>,
  column: Column,
  rows: Record<string, Row<Tools>>,
): Promise<string[]> {
  const [calling, entered, over] = [createGate(), createGate(), createGate()];
  let isOver = false;
  const runs = Object.entries(rows).map(([name, row], i) => {
    const prepared = createGate();
    let hasCalled = false;
    const around: Outage['around'] = async (call) => {
      hasCalled = true;
      prepared.open();
      await calling.opened;
      let outcome: Outcome<any> = { kind: 'pending' };
      (async () => call())().then(
        (value) => (outcome = { kind: 'value', value }),
        (error) => (outcome = { kind: 'error', error }),
      );
      await over.opened;
      return outcome;
    };
    const outage = { column, entered: entered.opened, isOver: () => isOver, around };
    const failures = row(createTools(`/rows/${i}`), outage)
      .then(
        () => (hasCalled ? [] : [`${name}: the row made no call`]),
        (error) => [`${name}: ${error.message}`],
      )
      .finally(prepared.open);
    return { prepared: prepared.opened, failures };
  });
  await Promise.all(runs.map(({ prepared }) => prepared));
  if (column.moment === 'during') {
    calling.open();
    await letCallsStart();
  }
  await column.enter(cluster);
  calling.open();
  entered.open();
  await cluster.outlastRequests();
  await column.leave?.(cluster);
  await cluster.untilServing();
  isOver = true;
  await cluster.outlastRequests();
  over.open();
  return (await Promise.all(runs.map(({ failures }) => failures))).flat();
}
