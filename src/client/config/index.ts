// Checked configuration that stays current. Start at `openConfig` and `openConfigs`.
export {
  type AppliedConfig,
  type ApplyConfigOptions,
  applyConfig,
  RejectedConfigError,
} from './apply.ts';
export { type Config, type ConfigStatus, openConfig } from './config.ts';
export { type Configs, openConfigs } from './many/configs.ts';
export type { ConfigsChange } from './many/live-documents.ts';
export type { PrivateFiles } from './private-files.ts';
export { setPromiseGuard } from './promise-guard.ts';
export { validateJson } from './run-schema.ts';
export { InvalidValueError, type Schema, separateSchema } from './schema.ts';
export type { ConfigDeps, ConfigOptions } from './start.ts';
export { surveyPrograms } from './survey.ts';
