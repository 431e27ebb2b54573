// A schema library may abandon a promise of the schema, whose rejection would then end the program.
// Only the runtime knows these promises, so `client/connect` supplies the guard.

/** Calls `run`, and marks the promises that it creates as handled. */
export type PromiseGuard = <Result>(run: () => Result | Promise<Result>) => Promise<Result>;

let guard: PromiseGuard = async (run) => run();

/** Sets the guard for all validations. */
export function setPromiseGuard(next: PromiseGuard): void {
  guard = next;
}

export const guardPromises: PromiseGuard = (run) => guard(run);
