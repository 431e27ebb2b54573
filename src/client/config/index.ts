// Checked configuration that stays current. `openConfig` and `openConfigs` each supply a `Subject`, which says what to
// read and how to parse it. `openFollower` follows it, `LiveValues` keeps its last valid values, and `createHandle`
// presents them. The values of one transaction change together, and a change costs only its own entries.
export {
  type AppliedConfig,
  type ApplyConfigOptions,
  applyConfig,
} from './apply.ts';
export { type Config, openConfig } from './config.ts';
export { type Configs, openConfigs } from './configs.ts';
export { listMistakes, listObjections, type Objection, type SettingIssue } from './doubts.ts';
export type { ConfigStatus } from './handle.ts';
export type { ConfigsChange } from './live-values.ts';
export type { ConfigDeps, ConfigOptions } from './options.ts';
export type { PrivateFiles } from './private-files.ts';
export {
  hasRejection,
  listPrograms,
  suggestFollowedPath,
  surveyOrError,
  toStatusQuery,
} from './programs.ts';
export { setPromiseGuard } from './promise-guard.ts';
export { RejectedConfigError } from './rejection.ts';
export { validateJson } from './run-schema.ts';
export { InvalidValueError, type Schema, separateSchema } from './schema.ts';
export { surveyPrograms } from './survey.ts';
