export type { Check } from './check.ts';
export { parseCheck, runCheck } from './check.ts';
export { keepChecking } from './keep-checking.ts';
export type { RegisterPlan } from './keep-registered.ts';
export { keepRegistered } from './keep-registered.ts';
export type { OnePlan } from './one.ts';
export { One } from './one.ts';
export { advertisedPlace, servicePlace } from './place.ts';
export { stayConnected } from './stay-connected.ts';
