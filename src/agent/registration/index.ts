// Represents a program in the cluster, for `doozer register` and `doozer run`. `keepRegistered`
// registers one instance of a service and reports its health. `SingletonLock` holds the lock that
// lets only one machine run a program, and publishes its state.
// Both reconnect through `stayConnected`, so they survive outages and the replacement of the
// cluster.

export { parseInstanceAddresses } from './address.ts';
export type { HealthCheck } from './check.ts';
export { parseCheck, runCheck } from './check.ts';
export type { RegisterPlan } from './keep-registered.ts';
export { keepRegistered } from './keep-registered.ts';
export type { CheckSchedule, ScheduledCheck } from './monitor-health.ts';
export { monitorHealth } from './monitor-health.ts';
export type { SingletonLockOptions } from './singleton-lock.ts';
export { SingletonLock } from './singleton-lock.ts';
export { type ClusterOptions, stayConnected } from './stay-connected.ts';
