/** The inventory of a move that has begun: carries what is due, reads it back, and tells what is left behind. */

import { sharedAbortController, systemClock, timeOfDay } from '../../../../platform/index.js';
import { describeItem, type InventoryItem } from '../../../../supervisor/core/inventory/index.js';
import { type Moves, namespaceOf, type Selection } from '../../../../supervisor/core/selection/index.js';
import { PollTurns, type Values, valuesOf } from '../../admin/index.js';
import type { AuditedCluster } from '../../connection/index.js';
import { deletingLimits } from '../../source/index.js';
import { directionOf, keeperOf, storeOf } from '../../topic/index.js';
import { type Begun, MoveRecords, type TakenRight } from '../record.js';
import { ownsNamespace, withoutInternal } from './attributes.js';
import { APPLY_MS, carrySchemas, registerSchemas, send } from './carry.js';
import { deduplicationFault } from './clients.js';
import type { Entry, Facts, StandbyGap } from './facts.js';
import { itemOf, takeInventory } from './fates.js';
import { prepareNamespace } from './namespace.js';
import { readMetadata } from './read.js';
import { standbysOfDestination } from './replication.js';
import { alignSchemas } from './schema-numbers.js';
import { plannedGaps } from './standby-plan.js';
import { createSubscriptions } from './subscriptions.js';
import { Survey } from './survey.js';
import { InventoryWatch, WATCH_MS } from './watch.js';

export interface InventoryEnds {
  readonly move: Facts['move'];
  /** Returns all configured moves, which include those of retry topics. */
  readonly moves?: (() => Moves) | undefined;
  /** Returns the settings that say whether the destination is replicated. */
  readonly selection?: (() => Selection) | undefined;
  readonly from: AuditedCluster;
  readonly to: AuditedCluster;
  /** The clusters in which the standbys of the destination are looked for. */
  readonly clusters?: ReadonlyMap<string, AuditedCluster> | undefined;
  readonly subscriptionPrefix: string;
}

/** How old the attributes may be in a cut-over, and in the status. In milliseconds. */
const FRESH_MS = 30_000;
const STATUS_MS = 300_000;
/** The delays before a change is read back. A change that is not there then is sent again. */
const READ_BACK_MS = [50, 250, 1_000, APPLY_MS];
const POLLS = new PollTurns(WATCH_MS);

/** The record that says that a cut-over has set the last policies. After that, they belong to the operator of the destination. */
const CARRIED = 'carried';
const SET_OR_REPEAT = 'Set that by hand, or repeat the cut-over';

export class MoveInventory {
  private readonly records: MoveRecords;
  private known: Survey | undefined;
  private standbyGaps: readonly StandbyGap[] | undefined;

  constructor(private readonly ends: InventoryEnds) {
    this.records = new MoveRecords(ends.to.state, this.storeOf(ends.move));
  }

  /** True if the last inventory has found that Pulsar replicates the destination. */
  get isDestinationReplicated(): boolean {
    return (this.known?.last?.destination.replicators.length ?? 0) > 0;
  }

  /** Returns what it has created, such as `the namespace shop/eu`. Does nothing without `copyAttributes`. */
  async createNamespace(): Promise<readonly string[]> {
    const { move, moves, from, to } = this.ends;
    if (move.copyAttributes !== true) return [];
    return prepareNamespace({ move, moves: moves?.() ?? new Map(), source: from.admin, destination: to.admin });
  }

  /** Call it only before the record `begun` is stored. */
  alignSchemas(begun: Begun): Promise<void> {
    const { source, destination, subscriptionPrefix, move } = this.surveyOf(begun).of;
    return alignSchemas(source, destination, keeperOf(subscriptionPrefix, move));
  }

  /** The properties with which a scalable destination is created, because they cannot be set later. */
  async firstProperties(source: string): Promise<Values> {
    const { move, from } = this.ends;
    return move.copyAttributes === true ? withoutInternal((await readMetadata(from.admin, source)).properties) : {};
  }

  /** Carries what must be there before the first copy. The inventory names what the destination refuses. */
  async carryFirst(begun: Begun): Promise<void> {
    if ((await this.records.cutover()) !== undefined) return;
    const survey = this.surveyOf(begun);
    if (this.ends.move.copyAttributes === true) {
      await this.carry(survey, await survey.read(0), ({ due }) => due === 'start');
      return;
    }
    // The copies do not depend on this, and the cut-over tries again.
    await carrySchemas(survey.of.source, survey.of.destination).catch(() => undefined);
  }

  /** With `carries`, it first carries what the source has got since the start, and rejects if that fails. That ends with the cut-over. */
  async leftBehind(begun: Begun, { carries }: { readonly carries: boolean }): Promise<readonly InventoryItem[]> {
    const loading = this.records.cutover();
    const survey = this.surveyOf(begun);
    // The producers wait while the fence is set, so no attribute is read again then.
    const maxAgeMs = loading.then((record) => (record?.stage === 'fencing' ? Number.POSITIVE_INFINITY : FRESH_MS));
    let facts = await survey.read(maxAgeMs, 0);
    const record = await loading;
    if ((record?.stage ?? 'fencing') === 'fencing') {
      if (carries) {
        facts = await this.carry(survey, facts, ({ due }) => due === 'start');
        const missing = notSet(facts, ({ due, calls }) => due === 'start' && calls !== undefined);
        if (missing !== undefined) throw new Error(`copyAttributes has not set ${missing}. ${SET_OR_REPEAT}`);
      }
      facts = await this.withStandbyGaps(await this.withBegunRetryTopics(facts), survey, record !== undefined);
    }
    const entries = takeInventory(withTakenRights(facts, record?.rights ?? []));
    return entries.filter(({ fate }) => fate === 'leftBehind').map(itemOf);
  }

  /** See `CutoverPorts.objection`. It uses the facts that `leftBehind` has read. */
  objection(): string | undefined {
    const fault = this.known?.last && deduplicationFault(this.known.last);
    return fault && `${fault.what}. Remedy: ${fault.remedy}`;
  }

  /**
   * Sets the policies that could have deleted or refused copies. Call it when the cut-over is done, and the destination no longer
   * keeps all messages. Those of a namespace wait for the last move into it. Rejects if one is refused; a repeated call tries again.
   */
  async carryLast(begun: Begun): Promise<void> {
    const { move, to } = this.ends;
    if (move.copyAttributes !== true) return;
    const store = this.storeOf(move);
    const hasTopic = (await to.state.loadMove(store, CARRIED)) === undefined;
    const hasNamespace = await this.isNamespaceDue();
    if (!hasTopic && !hasNamespace) return;
    const isDue = ({ due, calls, isShared }: Entry) =>
      due === 'cutover' && calls !== undefined && (isShared ? hasNamespace : hasTopic);
    const survey = this.surveyOf(begun);
    const facts = await this.carry(survey, await survey.read(Number.POSITIVE_INFINITY), isDue);
    const missing = notSet(facts, isDue);
    if (missing !== undefined) throw new Error(`the cut-over is done, but it has not set ${missing}. ${SET_OR_REPEAT}`);
    await to.state.writeMove(store, CARRIED, { hasNamespace: hasNamespace && ownsNamespace(facts) });
  }

  /** Removes the policies that `carryLast` has given the destination topic, because it keeps all messages again after an undo. */
  async takeBackLast(begun: Begun): Promise<void> {
    const { move, to } = this.ends;
    const store = this.storeOf(move);
    if ((await to.state.loadMove(store, CARRIED)) === undefined) return;
    const entries = takeInventory(await this.surveyOf(begun).read(0));
    const refusal = await send(
      to.admin,
      entries.flatMap(({ undoCalls = [] }) => undoCalls),
    );
    if (refusal !== undefined) throw new Error(`a policy that the cut-over has set cannot be removed, ${refusal}`);
    await to.state.writeMove(store, CARRIED, undefined);
  }

  /** See `MovePositions.create`. Only for a classic destination. */
  createSubscriptions(begun: Begun, names: readonly string[], onCreated?: (name: string) => void): Promise<void> {
    return createSubscriptions(this.surveyOf(begun).of, names, onCreated);
  }

  /** Only the leader asks the brokers. */
  watch(begun: Begun, isLeader: () => boolean): InventoryWatch {
    const take = async () => {
      const facts = await this.surveyOf(begun).read(STATUS_MS);
      await this.noteLimits(facts.source);
      return takeInventory(withTakenRights(facts, (await this.records.cutover())?.rights ?? [])).map(itemOf);
    };
    const inTurn = (signal: AbortSignal) => POLLS.run([this.ends.to.admin, this.ends.from.admin], take, signal);
    return new InventoryWatch(() => this.surveyOf(begun).move, inTurn, isLeader);
  }

  /** A limit of the source explains a loss, also if an operator removes it before the replicator finds the gap. */
  private async noteLimits({ namespace, broker, policies }: Facts['source']): Promise<void> {
    if (typeof namespace === 'string' || policies === 'unreadable') return;
    const { causes } = this.ends.from.state.notes(this.storeOf(this.ends.move));
    await causes.noteLimits(deletingLimits(namespace, broker, policies).limits, timeOfDay(systemClock));
  }

  /** Carries the entries that `isDue` selects, until the destination shows them. Notes why it does not. */
  private async carry(survey: Survey, given: Facts, isDue: (entry: Entry) => boolean): Promise<Facts> {
    const { ends } = this;
    let facts = given;
    const dueNow = () => takeInventory({ ...facts, refusals: new Map() }).filter(isDue);
    const reasons = new Map<string, string | undefined>();
    for (const delayMs of READ_BACK_MS) {
      const due = dueNow();
      for (const { what, calls = [], schemas } of due) {
        const mayLoosen = ends.move.copyAttributes === true;
        const carrying = schemas
          ? registerSchemas(survey.of.destination, schemas, mayLoosen)
          : send(ends.to.admin, calls);
        reasons.set(what, await carrying);
      }
      if (due.length === 0) break;
      await systemClock.sleep(delayMs, sharedAbortController().signal);
      facts = await survey.readBack(
        facts,
        due.flatMap(({ sets, isShared }) => (sets && !isShared ? sets.policy : [])),
      );
      // Several moves change one namespace, so a first refusal can be a conflict between them.
      if (delayMs !== READ_BACK_MS[0] && due.every(({ what }) => reasons.get(what) !== undefined)) break;
    }
    for (const { what } of dueNow()) survey.refusals.set(what, reasons.get(what) ?? 'the destination does not show it');
    return facts;
  }

  /** True if all moves into the destination's namespace are cut over, and none of them has set its last policies. */
  private async isNamespaceDue(): Promise<boolean> {
    const { move, to } = this.ends;
    for (const store of await to.state.storeNames()) {
      const { as } = directionOf(store, move.to);
      if (as === undefined || namespaceOf(as) !== namespaceOf(move.as)) continue;
      const records = new MoveRecords(to.state, store);
      const [begun, cutover, carried] = await Promise.all([
        records.begun(),
        records.cutover(),
        to.state.loadMove(store, CARRIED),
      ]);
      if (valuesOf(carried).hasNamespace === true) return false;
      if (begun !== undefined && (cutover?.stage ?? 'fencing') === 'fencing') return false;
    }
    return true;
  }

  /** Once the applications are stopped, the last result holds. A short outage of a standby must not undo the cut-over then. */
  private async withStandbyGaps(facts: Facts, survey: Survey, isFenced: boolean): Promise<Facts> {
    if (standbysOfDestination(facts).length === 0) return facts;
    const isStopping = isFenced || (await this.records.group())?.phase === 'stopping';
    if (this.standbyGaps === undefined || !isStopping)
      this.standbyGaps = await plannedGaps(facts, survey.of, this.ends.clusters);
    return { ...facts, standbyGaps: this.standbyGaps, isStopping };
  }

  private async withBegunRetryTopics(facts: Facts): Promise<Facts> {
    const { move, to } = this.ends;
    const retryTopics = facts.retryTopics.map(async (one) => {
      const records = new MoveRecords(to.state, this.storeOf({ ...move, ...one }));
      return one.state === 'moved' && (await records.begun()) === undefined
        ? ({ ...one, state: 'notBegun' } as const)
        : one;
    });
    return { ...facts, retryTopics: await Promise.all(retryTopics) };
  }

  private surveyOf({ source, destination }: Begun): Survey {
    const { move, moves = () => new Map(), selection, from, to, subscriptionPrefix } = this.ends;
    this.known ??= new Survey({
      ...{ move, moves, selection, subscriptionPrefix, hasBegun: true },
      source: { cluster: from, topic: source.topic, partitions: source.partitions },
      destination: { cluster: to, topic: destination.topic, partitions: destination.partitions },
    });
    return this.known;
  }

  private storeOf({ topic, from, to, as }: Facts['move']) {
    return storeOf(topic, from, to, as);
  }
}

/** Describes the entries that are still due, unless the move accepts their loss. Undefined if there is none. */
function notSet(facts: Facts, isDue: (entry: Entry) => boolean): string | undefined {
  const missing = takeInventory(facts).filter((entry) => isDue(entry) && !entry.isAccepted);
  return missing.length === 0 ? undefined : missing.map((entry) => describeItem(itemOf(entry))).join('; ');
}

/** The fence takes the right to produce from the roles of the source. They need it on the destination all the same. */
function withTakenRights(facts: Facts, taken: readonly TakenRight[]): Facts {
  const { namespace } = facts.source;
  if (typeof namespace === 'string') return facts;
  const rights = valuesOf(namespace.auth_policies);
  const byTopic = { ...valuesOf(rights.destination_auth) };
  for (const { topic, role, actions } of taken) byTopic[topic] = { ...valuesOf(byTopic[topic]), [role]: actions };
  const auth_policies = { ...rights, destination_auth: byTopic };
  return { ...facts, source: { ...facts.source, namespace: { ...namespace, auth_policies } } };
}
