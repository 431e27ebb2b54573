// Runs cases in rounds. Contenders alternate within a round, so that background load affects them
// equally. The other clusters stay up but idle, because a restart takes seconds and leaves the
// processes cold. The `idle` case measures the cost of an idle cluster.

/** A contender is dropped from a case after this many failures. */
const faultsMax = 3;

/**
 * @param plan { cases, contenders, options, scratch, tools }. A contender is
 * { name, system, stand, nodeArgs, env }.
 * @param log Receives progress lines.
 * @param done Called after each case with all results so far.
 * @returns { name, about, metrics, samples, faults } for each case, with the measurements and
 * errors keyed by contender. A contender that fails is set up again for the next round.
 */
export async function runCases({ cases, contenders, options, scratch, tools }, log, done) {
  const results = [];
  for (const benchCase of cases) {
    const participants = contenders.filter(({ system }) => benchCase.systems.includes(system));
    const runs = participants.map((contender) => {
      const rounds = benchCase.rounds?.(options, contender) ?? options.rounds;
      return new CaseRun(benchCase, { options, scratch, tools, contender }, rounds, log);
    });
    await (options.together || benchCase.isTogether ? runTogether(runs) : runCase(runs));
    const byName = (what) => Object.fromEntries(runs.map((run) => [run.name, run[what]]));
    const { name, about, metrics } = benchCase;
    results.push({ name, about, metrics, samples: byName('samples'), faults: byName('faults') });
    done(results);
  }
  return results;
}

async function runCase(runs) {
  const rounds = Math.max(0, ...runs.map((run) => run.rounds));
  for (const run of runs) await run.ready();
  for (let round = 0; round < rounds; round++) {
    // Rotate the order, because the position within a round may affect the result.
    const first = round % runs.length;
    for (const run of [...runs.slice(first), ...runs.slice(0, first)]) await run.round(round);
  }
  for (const run of runs) await run.close();
}

/** Runs all contenders concurrently, so that they see the same background load. */
async function runTogether(runs) {
  const rounds = Math.max(0, ...runs.map((run) => run.rounds));
  for (const run of runs) await run.ready();
  for (let round = 0; round < rounds; round++) {
    await Promise.all(runs.map((run) => run.round(round)));
  }
  for (const run of runs) await run.close();
}

/** The rounds of one contender in one case. */
class CaseRun {
  samples = [];
  faults = [];
  rounds;
  #case;
  #stage;
  #log;
  /** { round, close } while the case is open. */
  #handle = null;

  constructor(benchCase, stage, rounds, log) {
    this.#case = benchCase;
    this.#stage = stage;
    this.rounds = rounds;
    this.#log = log;
  }

  get name() {
    return this.#stage.contender.name;
  }

  async ready() {
    if (this.#handle !== null || this.faults.length >= faultsMax) return;
    try {
      this.#handle = await this.#case.open(this.#stage);
    } catch (error) {
      this.#failed(error);
    }
  }

  async round(n) {
    if (n >= this.rounds) return;
    await this.ready();
    if (this.#handle === null) return;
    try {
      const figures = await this.#handle.round(n);
      this.samples.push({ round: n, ...figures });
      const { name, metrics } = this.#case;
      this.#log(`${name} ${n + 1}/${this.rounds} ${this.name}: ${formatRound(metrics, figures)}`);
    } catch (error) {
      this.#failed(error);
      await this.close();
    }
  }

  async close() {
    const handle = this.#handle;
    this.#handle = null;
    try {
      await handle?.close();
    } catch (error) {
      this.#failed(error);
    }
  }

  #failed(error) {
    this.faults.push(String(error?.message ?? error).trim());
    this.#log(`${this.#case.name}: ${this.name} failed: ${error?.stack ?? error}`);
  }
}

function formatRound(metrics, figures) {
  const known = metrics.filter(({ key }) => figures[key] !== undefined);
  const parts = known.map(
    ({ key, unit }) => `${key} ${Math.round(figures[key] * 100) / 100} ${unit}`,
  );
  if (figures.loadCores !== undefined) parts.push(`load ${figures.loadCores.toFixed(2)} cores`);
  if (figures.nodesCores !== undefined) parts.push(`nodes ${figures.nodesCores.toFixed(2)}`);
  if (figures.errors > 0) parts.push(`${figures.errors} errors (${figures.firstError})`);
  return parts.join(', ');
}
