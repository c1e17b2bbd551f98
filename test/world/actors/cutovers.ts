/** The operator's cut-overs and undos, and the way of the applications from one cluster to the other. */
import { groupMember } from '../../../src/pulsar/adapter/cluster/index.js';
import { cutOverGroup, undoGroup } from '../../../src/supervisor/runtime/index.js';
import { judgeCutover, judgeUndo } from '../judges/cutover.js';
import { uses } from '../plan/features.js';
import type { World } from '../world.js';
import { KILLED } from './operator.js';
import { CODECS } from './product.js';
import { show } from './program.js';

type Address = 'source' | 'closed' | 'destination';

/** A command that runs may keep the address closed for this time. The limits of all its steps together are below that. */
const CLOSED_MS = 420_000;
/** The last check of the clients ends at most this long before the address closes. */
const LAST_CHECK_MS = 1_000;
const PATIENCE_MS = 600_000;
const USED_MEANWHILE =
  /source: \d+ messages not compared \(deleted\)\. To go on|are acknowledged or deleted there|has acknowledged some on the destination/;

export class Cutovers {
  /** The address of all clients, while they keep running. */
  address: Address = 'source';
  /** If false, the operator stops the consumers, and starts all applications on the destination. */
  keepsClients: boolean;
  /** The last error of a command, by topic. */
  readonly errors = new Map<string, unknown>();
  /** The topics that were cut over, and then taken back. */
  private readonly undone = new Set<string>();
  /** An operator who was told to force a cut-over also does so after it has failed for another reason. */
  private readonly forced = new Set<string>();
  /** The manual says to repeat an interrupted command. A dry run that fails must not keep the operator from that. */
  private readonly interrupted = new Set<string>();
  private readonly running = new Set<string>();

  constructor(private readonly world: World) {
    this.keepsClients = uses(world.mix, 'keepsClients');
  }

  /** With `terminates`, it repeats a cut-over that is done, and closes the source for good. */
  cutOver(topic: string, patienceMs = PATIENCE_MS, terminates = false): void {
    const { world, keepsClients } = this;
    const { loop, record, mix } = world;
    const [topics, startedAtMs] = [this.groupOf(topic), loop.nowMs];
    if (this.running.has(topic) || record.cutovers.get(topic)?.isDone !== (terminates || undefined)) return;
    for (const one of topics) record.cutovers.set(one, record.cutovers.get(one) ?? { firstAtMs: startedAtMs });
    // The manual: after an undo, the destination can have copies that were deleted or acknowledged meanwhile.
    if (this.undone.has(topic) && USED_MEANWHILE.test(String(this.errors.get(topic)))) this.forced.add(topic);
    const isForced = this.forced.has(topic);
    const stopConsumers = () => {
      for (const one of topics) world.consumers.get(one)?.stop();
    };
    // An operator can wait until the command asks for that.
    if (!keepsClients && !terminates && !uses(mix, 'commands')) stopConsumers();
    let asksForRepeat = false;
    const onStep = (text: string) => {
      asksForRepeat ||= text.startsWith('warning: the destination may still have');
      loop.trace(() => `the cut-over says: ${text}`);
      if (!keepsClients && text.startsWith('stop the consumers')) loop.after(1_000, stopConsumers);
    };
    const work = async (process: string) => {
      const members = this.membersIn(process, topics);
      const options = { isForced, name: topic, codecs: CODECS, onStep, terminates, ...this.switching(topics) };
      if (uses(mix, 'commands') && !this.interrupted.has(topic))
        await cutOverGroup(await members(), { ...options, isDryRun: true });
      for (;;) {
        asksForRepeat = false;
        const result = await cutOverGroup(await members(), options);
        if (!asksForRepeat || world.broken.size > 0) return result;
      }
    };
    this.run('cutOver', topics, work, patienceMs, (isDone) => {
      if (!isDone) return;
      if (terminates) return record.count('cutOver:terminated');
      record.count(`cutOver:applied${keepsClients ? ' with running clients' : ''}`);
      for (const one of topics) {
        Object.assign(record.cutovers.get(one) ?? {}, { isDone: true });
        world.report(judgeCutover(world, { topic: one, from: 'a', to: 'b' }, startedAtMs));
      }
      this.arrive(topics, 'destination');
    });
  }

  /** Stops the applications if they use the destination. They continue there if the undo is refused. */
  undo(topic: string): void {
    const { world } = this;
    const { record } = world;
    const topics = this.groupOf(topic);
    if (this.running.has(topic) || !record.cutovers.has(topic)) return;
    const hasMoved = this.keepsClients ? this.address === 'destination' : record.cutovers.get(topic)?.isDone;
    if (hasMoved) this.lead(topics, 'closed', true);
    const work = async (process: string) =>
      undoGroup(await this.membersIn(process, topics, true)(), this.switching(topics));
    const attempt = () =>
      this.run('undo', topics, work, PATIENCE_MS, (isDone, error) => {
        const isRefused = /force the undo/.test(String(error));
        if (isRefused && hasMoved) return this.lead(topics, 'destination');
        if (!isDone && !isRefused && world.loop.nowMs < world.calmAtMs + PATIENCE_MS) {
          for (const one of topics) this.running.add(one);
          return world.operator.later(15_000, attempt);
        }
        if (!isDone)
          return isRefused || world.report([{ rule: 'progress: command', text: `undo keeps failing: ${show(error)}` }]);
        record.count(`undo:applied${hasMoved ? ' after a cut-over' : ''}`);
        for (const one of topics) {
          record.cutovers.delete(one);
          this.undone.add(one);
          world.report(judgeUndo(world, one));
        }
        this.arrive(topics, 'source');
      });
    attempt();
  }

  private groupOf(topic: string): readonly string[] {
    const { mix } = this.world;
    return uses(mix, 'group') || uses(mix, 'keepsClients') ? mix.topics : [topic];
  }

  private membersIn(process: string, topics: readonly string[], isUndo = false) {
    const { product } = this.world;
    const connections = product.connect(process);
    return () => Promise.all(topics.map((topic) => groupMember(product.endsOf(topic, connections), { isUndo })));
  }

  /** The switch program of the operator. */
  private switching(topics: readonly string[]) {
    const { loop } = this.world;
    const switchAddress = async (to: Address) => {
      loop.after(0, () => {
        loop.trace(() => `the address is switched to: ${to}`);
        // The manual: no check sees a client that is not connected, or that connects after it. The operator has to restart it.
        const unseen = topics.filter(
          (topic) => (this.world.consumers.get(topic)?.connectedAtMs ?? 0) > loop.nowMs - LAST_CHECK_MS,
        );
        if (this.address === 'source' && to === 'closed') this.lead(unseen, to, true);
        this.address = to;
        this.lead(topics, to);
      });
      await new Promise((resolve) => setTimeout(resolve, 100));
    };
    return this.keepsClients ? { switchAddress } : {};
  }

  /** Judges that the address leads somewhere in time, or that the command says that it may not. */
  private run(
    command: string,
    topics: readonly string[],
    work: (process: string) => Promise<unknown>,
    patienceMs: number,
    onEnd: (isDone: boolean, error: unknown) => void,
  ): void {
    const { world } = this;
    const report = (text: string) => world.report([{ rule: 'progress: address', text }]);
    const wasClosed = this.address === 'closed';
    let [isRunning, closedMs] = [true, 0];
    const watch = () => {
      closedMs = this.address === 'closed' ? closedMs + 5_000 : 0;
      if (closedMs > CLOSED_MS) report(`${command} has kept the address closed for ${closedMs} ms`);
      if (isRunning && this.keepsClients) world.loop.after(5_000, watch);
    };
    watch();
    for (const topic of topics) this.running.add(topic);
    const end = (result: unknown, error: unknown) => {
      isRunning = false;
      if (error !== undefined) for (const topic of topics) this.errors.set(topic, error);
      for (const topic of topics) this.running.delete(topic);
      if (error === KILLED || /repeat/.test(String(error))) for (const topic of topics) this.interrupted.add(topic);
      const isTold = error === KILLED || /may be closed|may still wait/.test(String(error));
      if (this.address === 'closed' && !wasClosed && !isTold)
        report(`${command} leaves the address closed: ${show(error)}`);
      onEnd(result !== undefined, error);
    };
    world.operator.run(command, work, end, patienceMs);
  }

  /** Call it after a command has succeeded. */
  private arrive(topics: readonly string[], end: Address): void {
    if (!this.keepsClients) this.lead(topics, end, true);
    else if (this.address === end) this.lead(topics, end);
    else this.world.report([{ rule: 'progress: address', text: `the address is ${this.address}, and not the ${end}` }]);
  }

  /** Clients that restart forget what they remember. */
  private lead(topics: readonly string[], to: Address, restarts = false): void {
    const { world } = this;
    const name = to === 'destination' ? 'b' : 'a';
    for (const topic of topics) {
      const consumer = world.consumers.get(topic);
      world.producer('a').lead(topic, to === 'closed' ? undefined : world.broker(name), restarts);
      consumer?.stop(!restarts);
      if (to !== 'closed') consumer?.start(world.broker(name));
    }
  }
}
