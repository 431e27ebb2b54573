// Automatic membership management. `MembershipController` runs on the leader and promotes, replaces
// and removes members, so that the voters match the slots in /ctl/cal and dead nodes are dropped.
// `decideMembershipStep` is its pure policy, and `decideRosterStep` adds the steps for etcd's member
// calls. `NodeFilePublisher` runs on every member and maintains its files under /ctl/node.
//
// The controller makes one change at a time, only after the leader has committed an entry of its
// own term (R10, R11), and never removes an unresponsive voter below --min-voters.
export type { MembershipControllerDeps } from './controller.ts';
export { MembershipController } from './controller.ts';
export { chooseEtcdHistoryBytes, EtcdEnabler } from './etcd-enabler.ts';
export { type EtcdRetention, RetentionCompactor } from './etcd-retention.ts';
export { decideMembershipStep } from './policy.ts';
export type { EtcdListing, PublisherDeps } from './publisher.ts';
export { NodeFilePublisher } from './publisher.ts';
export type {
  ControllerOptions,
  MembershipDecision,
  MembershipView,
  OtherMember,
  Slot,
} from './types.ts';
export { VersionRaiser } from './version-raiser.ts';
