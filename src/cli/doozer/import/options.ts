export type ImportOptions = {
  readonly format?: string;
  readonly document?: string;
  readonly escapeKeys?: boolean;
  readonly nest?: boolean;
  readonly directoryValue?: string;
  readonly dryRun?: boolean;
  readonly prune?: boolean;
  readonly merge?: boolean;
};
