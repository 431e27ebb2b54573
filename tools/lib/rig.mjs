// The code that the tools share with the tests and drills. It always comes from this checkout,
// even if a benchmark measures another build.
export { Authority } from '../../firedrills/support/authority.ts';
export * from '../../firedrills/support/etcd/launch.ts';
export { rejectUnknownOptions } from '../../firedrills/support/known-options.ts';
export { freeAddresses, freePorts, isListening } from '../../firedrills/support/processes.ts';
export { Subprocess } from '../../firedrills/support/subprocess.ts';
export { pause, poll } from '../../firedrills/support/wait.ts';
