import type { NodeId } from '../../src/base/index.ts';
import { nodesDirectory, rootPath } from '../../src/core/paths/index.ts';
import type { Event, TreeState } from '../../src/core/tree/index.ts';
import type { NodeHandle } from '../../src/server/node/index.ts';
import { Violation } from '../witness.ts';
import type { Counts } from './counts.ts';
import type { EventTable } from './events.ts';
import type { NodeModel } from './node-log.ts';
import { describeEvent } from './tree/describe.ts';

/** The number of missing events that one check examines at each end of their range. */
const eventsMax = 16;

/**
 * Checks `localRead` (N7): a node without data allows no local read, and a restarted node allows none of a
 * path that lacks a change that it had stored and applied.
 */
export class LocalReadChecker {
  readonly #eventTable: EventTable;
  readonly #counts: Counts;
  /** The latest revision that each node has had both in its state and on its disk. */
  readonly #storedRevisionByNode = new Map<NodeId, number>();

  constructor(eventTable: EventTable, counts: Counts) {
    this.#eventTable = eventTable;
    this.#counts = counts;
  }

  /** Call whenever the node's state or its durable log has advanced. */
  onProgress(model: NodeModel): void {
    const { id, view } = model;
    if (view === null || view.revision <= (this.#storedRevisionByNode.get(id) ?? 0)) return;
    const applied = model.entryAt(view.appliedIndex);
    if (applied?.term === view.appliedTerm && model.hasDurable(applied))
      this.#storedRevisionByNode.set(id, view.revision);
  }

  check(node: Pick<NodeHandle, 'id' | 'view' | 'checkLocalRead'>, mayHaveLostData: boolean): void {
    const view = node.view();
    if (view.lineage === null && node.checkLocalRead(rootPath) === null)
      throw new Violation('localRead', `N7: ${node.id} allows local reads, but has no data`);
    const stored = mayHaveLostData ? 0 : (this.#storedRevisionByNode.get(node.id) ?? 0);
    for (let revision = view.revision + 1; revision <= stored; revision++) {
      if (revision === view.revision + eventsMax) revision = Math.max(revision, stored - eventsMax);
      const event = this.#eventTable.at(revision);
      if (event === undefined || event.kind === 'nop' || isHeartbeat(event, view)) continue;
      this.#counts.localReadsWithheld++;
      if (node.checkLocalRead(event.path) !== null && node.checkLocalRead(rootPath) !== null)
        continue;
      throw new Violation(
        'localRead',
        `N7: ${node.id} allows local reads at revision ${view.revision}, but had ${describeEvent(event)} before its restart`,
      );
    }
  }
}

const isHeartbeat = ({ path }: Event, { files }: TreeState): boolean =>
  path.startsWith(`${nodesDirectory}/`) && path.endsWith('/applied') && files.has(path);
