import type { UndoContext } from '../options.ts';

const manifest = 'kube-controller-manager.yaml';

/** Returns the instruction to repeat the undo. A time such as "10 minutes ago" would have moved on. */
export const formatRepeat = ({ options }: UndoContext, revision: number): string =>
  `Run this command again${options.to === undefined ? '' : `, with --to doozer:${revision}`}.`;

/**
 * Returns the steps for an undo without a running controller manager. A restart also clears the
 * collector's memory, but the controllers could then replace objects that are not yet restored.
 */
export const formatSteps = (repeat: string): string =>
  [
    '  1. Stop kube-controller-manager on every control-plane node. Deleting its pod does not stop it.',
    `       kubeadm: mv /etc/kubernetes/manifests/${manifest} /etc/kubernetes/`,
    '                and wait until "crictl ps --name kube-controller-manager" lists no container',
    '       systemd: systemctl stop kube-controller-manager',
    `  2. ${repeat}`,
    '  3. Start it again.',
    `       kubeadm: mv /etc/kubernetes/${manifest} /etc/kubernetes/manifests/`,
    '       systemd: systemctl start kube-controller-manager',
  ].join('\n');
