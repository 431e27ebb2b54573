import { createHash } from 'node:crypto';
import type { Alarm } from '../../../../core/health/index.ts';

/** The data for the plain page of one directory. */
export type PlainPageData = {
  readonly clusterName: string;
  /** Ends in `/`. */
  readonly directoryPath: string;
  readonly entries: readonly PageEntry[];
  /** True if the list of names is truncated. */
  readonly isTruncated: boolean;
  readonly nodeId: string;
  readonly address: string;
  readonly role: string;
  readonly lifecycleState: string;
  readonly leader: string | null;
  readonly revision: number;
  readonly members: readonly PageMember[];
  /** This node's active alarms. */
  readonly alarms: readonly Alarm[];
};

export type PageEntry =
  | { readonly kind: 'directory'; readonly name: string; readonly entryCount: number }
  | {
      readonly kind: 'file';
      readonly name: string;
      readonly bytes: number;
      readonly revision: number;
    };

export type PageMember = { readonly id: string; readonly address: string; readonly role: string };

const style = `body{font:15px/1.5 system-ui,sans-serif;margin:2rem auto;max-width:60rem;padding:0 1rem;color:#222}
h1{font-size:1.3rem}table{border-collapse:collapse;width:100%}
td,th{padding:.2rem .8rem .2rem 0;text-align:left;border-bottom:1px solid #ddd}
td.n{text-align:right}code{font-size:.95em}p.age{color:#666}`;

const styleHash = createHash('sha256').update(style).digest('base64');

/** The headers of the plain page. They forbid external resources, scripts and framing. */
export const pageHeaders = {
  'content-type': 'text/html; charset=utf-8',
  'content-security-policy': `default-src 'none'; style-src 'sha256-${styleHash}'; frame-ancestors 'none'; base-uri 'none'; form-action 'none'`,
  'referrer-policy': 'no-referrer',
  'x-content-type-options': 'nosniff',
  'cache-control': 'no-store',
} as const;

const entities: Readonly<Record<string, string>> = {
  '&': '&amp;',
  '<': '&lt;',
  '>': '&gt;',
  '"': '&quot;',
  "'": '&#39;',
};

/**
 * Escapes text for HTML content and attributes. Every value in the page must pass through this
 * function.
 */
export const escapeHtml = (text: string): string =>
  text.replace(/[&<>"']/g, (letter) => entities[letter] ?? '');

/** Renders a directory as plain HTML without scripts, which also works in a text browser. */
export function renderPlainPage(data: PlainPageData): string {
  const title = `${data.clusterName} ${data.directoryPath} doozer viewer`;
  return `<!doctype html>
<html lang="en">
<head>
<meta charset="utf-8">
<title>${escapeHtml(title)}</title>
<style>${style}</style>
</head>
<body>
<h1>${escapeHtml(data.clusterName)} ${renderBreadcrumbs(data.directoryPath)}</h1>
<p class="age">The state of this node at revision ${data.revision}.</p>
${renderAlarms(data)}${renderEntries(data)}
<h2>Members</h2>
<table>
<tr><th>id</th><th>address</th><th></th></tr>
${data.members.map((member) => renderMemberRow(member, data)).join('\n')}
</table>
<p>This node: <code>${escapeHtml(data.nodeId)}</code> at ${escapeHtml(data.address)}, ${escapeHtml(data.lifecycleState)}, ${escapeHtml(data.role)}.
Leader: ${data.leader === null ? 'none known' : `<code>${escapeHtml(data.leader)}</code>`}.</p>
<p><a href="?">Open the live view</a></p>
</body>
</html>
`;
}

/** Renders the path as breadcrumbs, with a link for each directory. */
function renderBreadcrumbs(path: string): string {
  const names = path.split('/').filter((name) => name !== '');
  const links = names.map((name, i) => {
    const target = `/${names
      .slice(0, i + 1)
      .map(encodeURIComponent)
      .join('/')}/`;
    return `<a href="${escapeHtml(target)}?plain">${escapeHtml(name)}</a>/`;
  });
  return `<a href="/?plain">/</a>${links.join('')}`;
}

function renderAlarms({ alarms }: PlainPageData): string {
  if (alarms.length === 0) return '';
  const rows = alarms.map(
    ({ name, cause, next }) =>
      `<tr><td>${escapeHtml(name)}</td><td>${escapeHtml(cause)}</td><td>${escapeHtml(next)}</td></tr>`,
  );
  return `<h2>Alarms of this node</h2>
<table>
<tr><th>alarm</th><th>cause</th><th>next</th></tr>
${rows.join('\n')}
</table>
`;
}

function renderEntries(data: PlainPageData): string {
  if (data.entries.length === 0) return '<p>No entries.</p>';
  const rows = data.entries.map((name) => renderEntryRow(name)).join('\n');
  const more = data.isTruncated
    ? `\n<p>Only the first ${data.entries.length} names are listed.</p>`
    : '';
  return `<table>
<tr><th>name</th><th>size</th><th>revision</th></tr>
${rows}
</table>${more}`;
}

function renderEntryRow(name: PageEntry): string {
  const text = escapeHtml(name.name);
  if (name.kind === 'directory') {
    const target = escapeHtml(`${encodeURIComponent(name.name)}/`);
    return `<tr><td><a href="./${target}?plain">${text}/</a></td><td class="n">${name.entryCount} names</td><td></td></tr>`;
  }
  return `<tr><td>${text}</td><td class="n">${name.bytes} bytes</td><td class="n">${name.revision}</td></tr>`;
}

function renderMemberRow(member: PageMember, data: PlainPageData): string {
  const role = member.id === data.leader ? `${member.role}, leader` : member.role;
  return `<tr><td><code>${escapeHtml(member.id)}</code></td><td>${escapeHtml(member.address)}</td><td>${escapeHtml(role)}</td></tr>`;
}
