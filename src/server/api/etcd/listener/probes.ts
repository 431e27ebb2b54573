import { isVoter, toEtcdClusterVersion } from '../../../../base/index.ts';
import { firstObstacle, formatObstacle, type Obstacle } from '../../../../core/health/index.ts';
import { type HttpRequestHead, sendText, type TextResponse } from '../../../../io/system/index.ts';
import { parseTarget } from '../../http/index.ts';
import type { Server } from '../../rpc/index.ts';
import { ReadCheck } from './read-check.ts';

export type TextHandler = (request: HttpRequestHead, response: TextResponse) => void;

type Check = {
  readonly name: string;
  /** Returns why the check fails, or `null`. */
  readonly findFailure: (obstacles: readonly Obstacle[], node: Server['node']) => string | null;
};
type CheckResult = { readonly name: string; readonly failure: string | null };

const explain = (obstacle: Obstacle | null | undefined): string | null =>
  obstacle ? formatObstacle(obstacle) : null;

const linearizableRead: Check = {
  name: 'linearizable_read',
  findFailure: (obstacles) => explain(firstObstacle(obstacles, 'etcdReady')),
};
const serializableRead: Check = {
  name: 'serializable_read',
  findFailure: (obstacles) => explain(firstObstacle(obstacles, 'etcdLocalReads')),
};
/** Passes whenever the node can evaluate its state. A restart would only set back an import or a repair. */
const liveness: Check = {
  name: 'serializable_read',
  findFailure: () => null,
};
const dataCorruption: Check = {
  name: 'data_corruption',
  findFailure: (obstacles) =>
    explain(
      obstacles.find(({ name }) => name === 'condemned') ?? firstObstacle(obstacles, 'values'),
    ),
};
/** Not part of readiness, because spares and replicas serve every call. */
const nonLearner: Check = {
  name: 'non_learner',
  findFailure: (_, node) => (isVoter(node.view().membership, node.id) ? null : 'not a voter'),
};
const freeSpace: Check = {
  name: 'NOSPACE',
  findFailure: (obstacles) => firstObstacle(obstacles, 'space') && 'ALARM NOSPACE',
};
const intactValues: Check = {
  name: 'CORRUPT',
  findFailure: (obstacles) => firstObstacle(obstacles, 'values') && 'ALARM CORRUPT',
};

const checksByPath: Readonly<Record<string, readonly Check[]>> = {
  '/livez': [liveness],
  '/livez/serializable_read': [liveness],
  '/readyz': [linearizableRead, serializableRead, dataCorruption],
  '/readyz/linearizable_read': [linearizableRead],
  '/readyz/serializable_read': [serializableRead],
  '/readyz/data_corruption': [dataCorruption],
  '/readyz/non_learner': [nonLearner],
};

const parseQuery = (request: HttpRequestHead): URLSearchParams =>
  new URLSearchParams(parseTarget(request).query);

const withoutExcluded = (checks: readonly Check[], query: URLSearchParams): Check[] =>
  checks.filter(({ name }) => !query.getAll('exclude').includes(name));

const findFirstFailure = (results: readonly CheckResult[]): string | null =>
  results.find(({ failure }) => failure !== null)?.failure ?? null;

const formatResult = ({ name, failure }: CheckResult): string =>
  failure === null ? `[+]${name} ok\n` : `[-]${name} failed: ${failure}\n`;

const sendJson = (response: TextResponse, status: number, body: object): void =>
  sendText(response, status, JSON.stringify(body), 'application/json');

/** The version and health checks. They respond in etcd's formats, and need no authentication. */
export class Probes {
  readonly handlerByPath = new Map<string, TextHandler>();
  readonly healthCounts = { successes: 0, failures: 0 };
  readonly #node: Server['node'];
  readonly #getObstacles: () => readonly Obstacle[];
  readonly #readCheck: ReadCheck;

  constructor(server: Server, getObstacles: () => readonly Obstacle[]) {
    this.#node = server.node;
    this.#getObstacles = getObstacles;
    this.#readCheck = new ReadCheck(server);
    const etcdserver = server.reportedEtcdVersion;
    const etcdcluster = toEtcdClusterVersion(etcdserver);
    this.handlerByPath.set('/version', (_, response) =>
      sendJson(response, 200, { etcdserver, etcdcluster, storage: etcdcluster }),
    );
    this.handlerByPath.set('/health', (request, response) =>
      this.#sendHealth(parseQuery(request), response),
    );
    for (const [path, checks] of Object.entries(checksByPath))
      this.handlerByPath.set(path, (request, response) =>
        this.#sendChecks(checks, parseQuery(request), response),
      );
  }

  #sendHealth(query: URLSearchParams, response: TextResponse): void {
    const read = query.get('serializable') === 'true' ? serializableRead : linearizableRead;
    // kubeadm uses the serializable form for liveness, and a restart would only set back a repair.
    const alarms = read === serializableRead ? [freeSpace] : [freeSpace, intactValues];
    this.#run([...withoutExcluded(alarms, query), read], response, (results) => {
      const reason = findFirstFailure(results) ?? '';
      const isHealthy = reason === '';
      this.healthCounts[isHealthy ? 'successes' : 'failures'] += 1;
      sendJson(response, isHealthy ? 200 : 503, { health: String(isHealthy), reason });
    });
  }

  #sendChecks(checks: readonly Check[], query: URLSearchParams, response: TextResponse): void {
    const isVerbose = query.has('verbose');
    this.#run(withoutExcluded(checks, query), response, (results) => {
      const failure = findFirstFailure(results);
      const details = isVerbose ? results.map(formatResult).join('') : '';
      sendText(response, failure === null ? 200 : 503, `${details}${failure ?? 'ok'}\n`);
    });
  }

  #run(
    checks: readonly Check[],
    response: TextResponse,
    done: (results: CheckResult[]) => void,
  ): void {
    const results = this.#evaluate(checks, false);
    if (!checks.includes(linearizableRead) || findFirstFailure(results) !== null)
      return done(results);
    // A node that has just been cut off knows of no obstacle yet.
    const cancel = this.#readCheck.request((isConfirmed) =>
      done(this.#evaluate(checks, !isConfirmed)),
    );
    response.once('close', cancel);
  }

  #evaluate(checks: readonly Check[], hasReadFailed: boolean): CheckResult[] {
    const obstacles = this.#getObstacles();
    return checks.map((check) => {
      const readFailure = hasReadFailed && check === linearizableRead ? 'no quorum' : null;
      return { name: check.name, failure: check.findFailure(obstacles, this.#node) ?? readFailure };
    });
  }
}
