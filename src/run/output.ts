export { lastLines } from './output/last-lines.ts';
