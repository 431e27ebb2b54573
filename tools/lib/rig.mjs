// The code that the tools share with the tests and drills. It always comes from this checkout's build,
// even if a benchmark measures another one.
export { Authority } from '../../dist/firedrills/support/authority.js';
export * from '../../dist/firedrills/support/etcd/launch.js';
export { rejectUnknownOptions } from '../../dist/firedrills/support/known-options.js';
export { freeAddresses, freePorts, isListening } from '../../dist/firedrills/support/processes.js';
export { Subprocess } from '../../dist/firedrills/support/subprocess.js';
export { pause, poll } from '../../dist/firedrills/support/wait.js';
