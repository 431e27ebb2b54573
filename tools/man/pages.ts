import { doozerdPage, doozerPage } from './programs.ts';
import { protocolPage } from './protocol.ts';
import { uriPage } from './uri.ts';

/** The directory of the generated pages. */
export const folder = 'docs/reference/man';

/** Generates all pages for `version`, keyed by file name. */
export const pages = (version: string): Readonly<Record<string, string>> => ({
  'doozer.1': doozerPage(version),
  'doozerd.8': doozerdPage(version),
  'doozer-uri.7': uriPage(version),
  'doozer-protocol.7': protocolPage(version),
});
