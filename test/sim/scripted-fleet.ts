// Simulated machines behind one name, which a test controls step by step.
import { Fleet } from '../../sim/repair/fleet.ts';
import { Stage } from './stage.ts';

export class ScriptedFleet extends Stage {
  readonly fleet: Fleet;
  #failure: unknown = null;

  constructor(nameKind, options = {}, seed = 1) {
    super(seed);
    this.fleet = new Fleet(this.world, nameKind, options, (failure) => {
      this.#failure ??= failure;
    });
  }

  /** Returns a cluster whose voters and spares have all caught up. */
  static async of(voters: number, spares = 0, options = {}): Promise<ScriptedFleet> {
    const script = new ScriptedFleet('complete', { seedCount: voters, ...options });
    script.start(voters + spares);
    await script.untilMembers(voters, spares);
    await script.pass(500);
    return script;
  }

  protected override step(): boolean {
    this.fleet.reportStateChanges();
    if (this.#failure !== null) throw this.#failure;
    return super.step();
  }

  start(count: number) {
    const machines = Array.from({ length: count }, () => this.fleet.add());
    for (const machine of machines) machine.start([]);
    return machines;
  }

  untilMembers(voters: number, spares = 0, withinMs = 60_000): Promise<void> {
    const { fleet } = this;
    return this.until(
      () => fleet.voters.length === voters && fleet.spares.length === spares,
      withinMs,
    );
  }

  get log(): string {
    return this.lines.join('\n');
  }
}
