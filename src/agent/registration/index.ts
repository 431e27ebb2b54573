// Represents a program in the cluster, for `doozer register` and `doozer run`. `keepRegistered`
// registers one instance of a service and reports its health. `SingletonLock` holds the lock that
// lets only one machine run a program, and ends the program's tenure before the lock's lease can
// expire. Both reconnect through `stayConnected`, so they survive outages and the replacement of
// the cluster.
export type { Check } from './check.ts';
export { parseCheck, runCheck } from './check.ts';
export { keepChecking } from './keep-checking.ts';
export type { RegisterPlan } from './keep-registered.ts';
export { keepRegistered } from './keep-registered.ts';
export type { OnePlan } from './one.ts';
export { One } from './one.ts';
export { advertisedPlace, servicePlace } from './place.ts';
export { stayConnected } from './stay-connected.ts';
