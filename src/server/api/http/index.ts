export { type BrowserRules, hostRefusal } from './browsers.ts';
export { HttpInterface, type NotWelcome } from './interface.ts';
export { targetOf } from './target.ts';
