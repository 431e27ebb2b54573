import { assetsPath } from './assets.ts';
import { escapeHtml } from './plain-page.ts';

/**
 * The headers of the live page. They allow resources only from this host, and forbid inline
 * scripts, turning strings into scripts, and framing.
 */
export const shellHeaders = {
  'content-type': 'text/html; charset=utf-8',
  'content-security-policy': [
    "default-src 'none'",
    "script-src 'self'",
    "style-src 'self'",
    "connect-src 'self'",
    "img-src 'self'",
    "frame-ancestors 'none'",
    "base-uri 'none'",
    "form-action 'none'",
    "require-trusted-types-for 'script'",
    "trusted-types 'none'",
  ].join('; '),
  'x-frame-options': 'DENY',
  'referrer-policy': 'no-referrer',
  'x-content-type-options': 'nosniff',
  'cache-control': 'no-store',
} as const;

/**
 * Renders the HTML that loads the web view's scripts. Without JavaScript it links to the plain
 * page. The stylesheet hides the paragraph `unloaded`, so it shows only if the page's files do not load.
 */
export function renderShell(title: string, scripts: readonly string[]): string {
  const preloads = scripts.map(
    (name) => `<link rel="modulepreload" href="${assetsPath}${name}">\n`,
  );
  return `<!doctype html>
<html lang="en">
<head>
<meta charset="utf-8">
<meta name="viewport" content="width=device-width, initial-scale=1">
<meta name="color-scheme" content="light dark">
<title>${escapeHtml(title)}</title>
<link rel="icon" href="${assetsPath}icon.svg" type="image/svg+xml">
<link rel="stylesheet" href="${assetsPath}main.css">
${preloads.join('')}<script type="module" src="${assetsPath}main.js"></script>
</head>
<body>
<noscript><p>The live view requires JavaScript. All scripts are served by this node.
Without JavaScript, use <a href="?plain">the plain page</a>.</p></noscript>
<p id="unloaded">This page cannot load its files from ${assetsPath}. If a proxy serves it below a path prefix,
give it a host name or a port of its own instead. Otherwise, reload it.</p>
<div id="app"></div>
</body>
</html>
`;
}
