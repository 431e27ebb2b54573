export type { ControllerParts } from './controller.ts';
export { MembershipController } from './controller.ts';
export { decide } from './policy.ts';
export type { PublisherParts } from './publisher.ts';
export { NodeFilePublisher } from './publisher.ts';
export type { ControllerOptions, Decision, MembershipView, OtherMember, Slot } from './types.ts';
