import { formatDuration } from '../../base/index.ts';
import type { TimelineEntry } from '../../server/api/web/page-types/index.ts';
import type { ClusterFacts, MemberFacts } from '../client/cluster-facts.ts';
import { formatCount, formatMillis, formatNumber, formatTimeAgo } from '../format.ts';
import type { Model } from '../model.ts';
import { renderAccess } from './access-card.tsx';
import { Chart } from './chart.tsx';
import {
  renderBackup,
  renderClients,
  renderCommands,
  renderMemory,
  renderPrograms,
} from './cluster-cards.tsx';
import type { PageContext, ReportOf } from './report-parts.tsx';
import { toReportUrl } from './reports.ts';

/** A leader that is first seen this soon after the timeline started was elected earlier. */
const timelineStartMarginMs = 3000;

export function renderCluster(context: PageContext, report: ReportOf<'cluster'> | null) {
  const { model, nowMs } = context;
  const { cluster, now, samples, welcome } = model;
  if (cluster === null || now === null)
    return (
      <p class="blank" role="status">
        {model.statusError ?? 'Loading…'}
      </p>
    );
  const column = (name: 'commitMs' | 'commitP99Ms' | 'saveMs' | 'saveP99Ms') =>
    samples.map((each) => each[name]);
  return (
    <>
      <Alarms model={model} />
      <section class="members" aria-label="Members">
        <h2>Members</h2>
        {model.isDisconnected ? (
          <p>
            The state of the cluster is <b class="verdict">unknown</b>, because this node does not
            respond. These were its members.
          </p>
        ) : (
          <p>
            {describeLeader(model, nowMs)} {renderVerdict(cluster.judgement)}
            {cluster.changePending ? ' A membership change is in progress.' : ''}
            {cluster.alarms.length === 0 && ' No alarms.'}
          </p>
        )}
        {report?.jobs && (
          <p class="job-attention">
            <a href={toReportUrl({ name: 'jobs' })}>Jobs</a>: {report.jobs}.
          </p>
        )}
        <Members model={model} nowMs={nowMs} />
      </section>
      <div class="cards">
        {renderBackup(cluster)}
        {renderMemory(cluster, now.files)}
      </div>
      <section class="charts" aria-label="Charts">
        <h2>The last two minutes</h2>
        <div class="row">
          <Chart
            title="Changes per second"
            unit=""
            values={samples.map(({ writes }) => writes)}
            show={(value) => formatNumber(value ?? 0)}
          />
          <Chart
            title="Commit latency"
            unit="ms"
            values={column('commitMs')}
            upper={column('commitP99Ms')}
            upperName="p99 under"
            show={formatMillis}
          />
          <Chart
            title="Log sync latency"
            unit="ms"
            values={column('saveMs')}
            upper={column('saveP99Ms')}
            upperName="p99 under"
            show={formatMillis}
          />
        </div>
        <p class="dim">
          Changes are counted for the whole cluster. Commit latency covers this node's clients, and
          sync latency this node's log.
        </p>
      </section>
      {renderPrograms(context, report)}
      <Events model={model} nowMs={nowMs} />
      {renderClients(context, report)}
      {renderAccess(report)}
      <p class="dim foot">
        This node: {welcome?.node} at {welcome?.address}, doozerd {welcome?.version}, up{' '}
        {formatDuration(cluster.uptimeMs)}.
      </p>
    </>
  );
}

function describeLeader(
  { now, cluster, timeline, timelineAtMs, sinceMs }: Model,
  nowMs: number,
): string {
  if (now === null || now.leader === null) return 'This node knows no leader.';
  const leaderName = cluster?.members.find(({ id }) => id === now.leader)?.address ?? now.leader;
  const event = timeline.findLast(({ what }) => what === 'leader');
  if (event === undefined) return `${leaderName} is the leader in term ${now.term}.`;
  const agoMs = event.agoMs + nowMs - timelineAtMs;
  // Another node may have been the leader since before the timeline started. This node cannot have
  // been.
  const isOlder = now.role !== 'leader' && event.agoMs > sinceMs - timelineStartMarginMs;
  const since = `since ${formatTimeAgo(agoMs)}${isOlder ? ' or earlier' : ''} (${formatDuration(agoMs)})`;
  return `${leaderName} is the leader in term ${now.term} ${since}.`;
}

function renderVerdict(judgement: ClusterFacts['judgement']) {
  const { failureTolerance: count, verdict } = judgement;
  const tolerance = count === 0 ? 'no voter failure' : formatCount(count, 'voter failure');
  return (
    <>
      The cluster is <b class="verdict">{verdict}</b>:{' '}
      {verdict === 'unhealthy'
        ? 'it is not accepting writes'
        : `it accepts writes and tolerates ${tolerance}`}
      .
    </>
  );
}

type MembersProps = { readonly model: Model; readonly nowMs: number };

function Members({ model, nowMs }: MembersProps) {
  const { cluster, ghosts, welcome } = model;
  const empty = (cluster?.emptySlots ?? []).map((slot) => ({ slot, id: '' }));
  const rows = [...(cluster?.members ?? []), ...empty].sort(bySlot);
  return (
    <div class="scroll" tabIndex={0} role="region" aria-label="Table of members">
      <table>
        <thead>
          <tr>
            <th scope="col">slot</th>
            <th scope="col">role</th>
            <th scope="col">address</th>
            <th scope="col">id</th>
            <th scope="col">version</th>
            <th scope="col" class="n">
              lag
            </th>
            <th scope="col" class="n">
              last contact
            </th>
          </tr>
        </thead>
        <tbody>
          {rows.map((row) =>
            'address' in row
              ? renderMember(
                  model.isDisconnected ? { ...row, lagEntries: null, silentMs: null } : row,
                  row.id === welcome?.node,
                )
              : renderEmptySlot(row.slot),
          )}
          {[...ghosts.values()].map(({ member, atMs }) => (
            <tr key={`ghost ${member.id}`} class="ghost">
              <td>-</td>
              <td>removed</td>
              <td class="mono">{member.address}</td>
              <td class="mono">{member.id}</td>
              <td>{member.version ?? '-'}</td>
              <td class="n">-</td>
              <td class="n">removed {formatDuration(nowMs - atMs)} ago</td>
            </tr>
          ))}
        </tbody>
      </table>
    </div>
  );
}

const renderEmptySlot = (slot: string) => (
  <tr key={`slot ${slot}`} class="empty" data-slot={slot}>
    <td>
      <b>{slot}</b>
    </td>
    <td colSpan={6}>empty: the next spare fills it automatically</td>
  </tr>
);

/** Sorts by slot, with members that have no slot last. */
function bySlot(a: { slot: string | null; id: string }, b: { slot: string | null; id: string }) {
  const [x, y] = [a, b].map(({ slot, id }) => (slot === null ? `~${id}` : slot.padStart(9, '0')));
  return x === y ? 0 : (x ?? '') < (y ?? '') ? -1 : 1;
}

function renderMember(member: MemberFacts, isThis: boolean) {
  const { id, address, hostname, isSilent, version, part, slot } = member;
  return (
    <tr key={id} data-member={id} class={isSilent ? 'silent' : ''}>
      <td>
        <b>{slot ?? '-'}</b>
      </td>
      <td>
        <span class={`part ${part}`}>{part}</span>
        {isThis && <span class="dim"> this node</span>}
      </td>
      <td class="mono">
        {address}
        {hostname !== null && <span class="dim"> {hostname}</span>}
      </td>
      <td class="mono id">{id}</td>
      <td>{version ?? '-'}</td>
      <td class="n">{formatLag(member)}</td>
      <td class="n">{formatLastContact(member)}</td>
    </tr>
  );
}

function formatLag({ lagEntries }: MemberFacts): string {
  if (lagEntries === null) return 'unknown';
  return lagEntries === 0 ? 'none' : formatCount(lagEntries, 'entry', 'entries');
}

function formatLastContact({ isSilent, silentMs }: MemberFacts): string {
  if (silentMs !== null && silentMs >= 1000) return `${formatDuration(silentMs)} ago`;
  return isSilent ? 'no response' : silentMs === null ? 'unknown' : 'now';
}

type AlarmsProps = { readonly model: Model };

function Alarms({ model }: AlarmsProps) {
  const alarms = model.cluster?.alarms ?? [];
  if (alarms.length === 0) return null;
  return (
    <section class="alarms" aria-label="Alarms">
      <h2>Alarms</h2>
      <ul>
        {alarms.map(({ name, cause, next }) => (
          <li key={name + cause}>
            <b>{name}</b>
            <span>{cause}</span>
            <span class="next">next: {renderCommands(next)}</span>
          </li>
        ))}
      </ul>
    </section>
  );
}

type EventsProps = { readonly model: Model; readonly nowMs: number };

function Events({ model, nowMs }: EventsProps) {
  const { timeline, timelineAtMs, sinceMs } = model;
  const sinceThen = nowMs - timelineAtMs;
  return (
    <section class="timeline" aria-label="Timeline">
      <h2>Events</h2>
      {timeline.length === 0 && <p class="dim">No events yet.</p>}
      <ol>
        {[...timeline].reverse().map((entry) => (
          <li key={entry.n} class={entry.what}>
            <time>{formatTimeAgo(entry.agoMs + sinceThen)}</time>{' '}
            <span class="what">{getEventLabel(entry)}</span> <span>{entry.text}</span>
          </li>
        ))}
      </ol>
      <p class="dim">Observed by this node since {formatTimeAgo(sinceMs + sinceThen)}.</p>
    </section>
  );
}

const getEventLabel = ({ what }: TimelineEntry): string =>
  ({ leader: 'election', contact: 'contact', members: 'member', slot: 'slot', alarm: 'alarm' })[
    what
  ];
