// What an operator does, for the command line and the web view. An operation takes a `Client` and plain
// arguments, and returns data. It knows no terminal, file system, DOM or exit status, and whatever needs
// a machine is passed in. One that changes data has a plan, which the caller shows with its doubts, and
// an execution.
//
// Start at `readStatus`, `findLocks`, `readServices`, `readUsage`, `readHistory`, `planFromHistory`,
// `planTransfer`, `planImport` or `checkWrite`. `applySteps` executes a plan, and `UndoExecution` that
// of an undo. `doubts` lists every reason to refuse that a user can override.
export { type Doubt, doubts } from './doubts.ts';
