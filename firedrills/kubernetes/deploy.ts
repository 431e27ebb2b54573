import type { Drill } from '../run.ts';
import { Authority } from '../support/authority.ts';
import { Network } from '../support/network.ts';
import { parseIntegerOptions, UsageError } from '../support/options.ts';
import type { Scratch } from '../support/processes.ts';
import type { Reporter } from '../support/reporter.ts';
import { exitWithParent, runInside } from '../support/run-inside.ts';
import { expect } from '../support/wait.ts';
import { ControlPlane } from './control-plane.ts';
import type { Deployed } from './features.ts';
import { findOrInstallKubernetes } from './programs.ts';
import { Store } from './store.ts';

/** The environment variable that names the network namespace in which this process was started. */
const insideVariable = 'DOOZER_DRILL_NETWORK';
const nodeCount = 3;

type Options = Readonly<Record<string, number>>;
type Steps<T extends Options> = (deployed: Deployed, options: T) => Promise<void>;
type InnerDrill<T extends Options> = (
  scratch: Scratch,
  reporter: Reporter,
  network: Network,
  options: T,
) => Promise<void>;

/** Returns a drill whose steps run once Kubernetes is ready on three doozer nodes. */
export const createKubernetesDrill = <T extends Options>(
  name: string,
  steps: Steps<T>,
  defaults = {} as T,
): Drill =>
  createNamespacedDrill(
    name,
    (scratch, reporter, network, options) =>
      runInner(scratch, reporter, network, (deployed) => steps(deployed, options)),
    defaults,
  );

/**
 * Returns a drill that runs in two processes. The outer one installs Kubernetes and creates the
 * namespaces. The inner one runs `inner` in the namespace of Kubernetes, which refuses to advertise
 * a loopback address. `defaults` names the drill's options.
 */
export const createNamespacedDrill =
  <T extends Options>(name: string, inner: InnerDrill<T>, defaults: T): Drill =>
  async (scratch: Scratch, reporter: Reporter, argv: readonly string[]): Promise<void> => {
    if (argv.length > 0 && Object.keys(defaults).length === 0)
      throw new UsageError('this drill has no options');
    const options = parseIntegerOptions(argv, defaults);
    const inside = process.env[insideVariable];
    if (inside !== undefined) {
      exitWithParent();
      return await inner(scratch, reporter, new Network(inside, nodeCount), options);
    }
    const network = Network.make(nodeCount);
    scratch.atEnd(async () => network.remove());
    await runInside(scratch, reporter, network.viaHub, [name, ...argv], {
      [insideVariable]: network.name,
      PATH: findOrInstallKubernetes(reporter),
    });
  };

async function runInner(
  scratch: Scratch,
  reporter: Reporter,
  network: Network,
  steps: (deployed: Deployed) => Promise<void>,
): Promise<void> {
  const store = new Store(scratch, network, new Authority(scratch.folder, 'doozer-ca'));
  await store.bootstrap();
  reporter.log('three voters serve the etcd API, with mutual TLS, a secret and a backup');
  const kubernetes = new ControlPlane(scratch, new Authority(scratch.folder, 'kubernetes-ca'));
  await kubernetes.start(store);
  reporter.log('kube-apiserver is ready');
  await steps({ kubernetes, store, reporter });
  expect(kubernetes.isRunning, 'Kubernetes is still running');
  const exited = scratch.nodes.filter((node) => node.exitedUnexpectedly);
  expect(exited.length === 0, `no node exits unexpectedly (${exited[0]?.tail(5)})`);
}
