/** `check`, the plan of a cut-over and a drill say whether a topic works on its standby, on the simulated Pulsar. */
import { expect, it } from 'vitest';
import { MoveRecords } from '../../../../src/pulsar/adapter/move/record.js';
import { storeOf } from '../../../../src/pulsar/adapter/topic/index.js';
import { globalKey } from '../../../world/broker/disk.js';
import { routeBetween } from '../../../world/broker/replication.js';
import { onStage, pass, TOPIC } from '../../classic/stage.js';
import { DESTINATION, type Move, onMove, SOURCE } from './three-clusters.js';

const has = (text: string) => expect.stringContaining(text);
const CUTOVER = `cutover ${SOURCE}`;
const settings = { hasTopicPolicies: true };

/** The destination is replicated in both directions, and the move has accepted that. */
const onReplicated = (script: (move: Move) => Promise<void>) =>
  onMove({ settings }, (move) => {
    move.stage.replicate('east', 'west');
    move.stage.replicate('west', 'east');
    Object.assign(move.settings, { copyAttributes: true, accept: ['standby'] });
    move.write('old', 3);
    return script(move);
  });

async function said(move: Move, line: string) {
  const [code, text] = await move.call(line);
  return [code, text.replace(/\s+/g, ' ')];
}

/** Returns the function that ends the outage. */
function cutReplicator({ stage }: Move): () => void {
  const route = routeBetween(stage.network, 'east', 'west');
  const unblock = route.block();
  for (const cut of route.connections) cut(true);
  return unblock;
}

it('a global policy reaches the standby, and the plan names the others without stopping', () =>
  onReplicated(async (move) => {
    const { topicPolicies } = move.stage.broker('old').disk;
    const global = { compactionThreshold: 1_000_000, maxUnackedMessagesPerConsumer: 7 };
    topicPolicies.set(globalKey(SOURCE), global).set(SOURCE, { deduplication: true });
    move.settings.accept = ['standby', 'sequenceIds'];
    const [, plan] = await said(move, 'check');
    expect(plan).toContain('the policy deduplication on west is false, and on east true');
    expect(plan).not.toContain('compactionThreshold on west');
    await move.start();
    expect(await said(move, CUTOVER)).toEqual([0, has('deduplication on west')]);
    expect(move.stage.broker('west').disk.topicPolicies.get(globalKey(DESTINATION))).toEqual(global);
  }));

it('a standby with other partitions stops the cut-over until that is accepted by its name', () =>
  onReplicated(async (move) => {
    move.stage.replicate('west');
    move.stage.broker('west').createClassic(DESTINATION, 2);
    // Pulsar 5.0 starts no replicator to such a topic. That of the model would add the partitions.
    cutReplicator(move);
    move.settings.partitions = 3;
    move.settings.hash = 'java';
    move.settings.accept = ['standby', 'publishOrder'];
    const cause = has('the number of partitions is 2 on west, and 3 on east');
    expect(await said(move, 'check')).toEqual([0, cause]);
    await move.start();
    for (const option of ['--dry-run', '--force']) expect(await said(move, `${CUTOVER} ${option}`)).toEqual([1, cause]);
    move.settings.accept = ['standby', 'publishOrder', 'standby:replicator'];
    expect((await move.call(CUTOVER))[0]).toBe(0);
  }));

it('a replicator that cannot connect stops the cut-over, and one that connects a moment later does not', () =>
  onReplicated(async (move) => {
    await move.start();
    const mend = cutReplicator(move);
    move.write('old', 1);
    await pass();
    expect(await said(move, `${CUTOVER} --dry-run`)).toEqual([1, has('from east to west has a backlog')]);
    setTimeout(mend, 1_500);
    expect((await move.call(`${CUTOVER} --dry-run`))[0]).toBe(0);
  }));

it('a replicator that fails while the consumers stop does not undo the cut-over', () =>
  onReplicated(async (move) => {
    await move.start();
    move.consume('old');
    const cutover = move.call(CUTOVER);
    await pass(60_000);
    cutReplicator(move);
    move.write('old', 1);
    await pass();
    move.disconnect('old');
    expect((await cutover)[0]).toBe(0);
  }));

it('check and a drill name the same gaps of a standby', () =>
  onStage({ retaining: ['a'] }, async (stage) => {
    for (const cluster of ['a', 'b']) stage.topic(cluster).subscribe('billing', 'earliest');
    stage.setPolicies('a', { compactionThreshold: 1_000_000, deduplication: true });
    stage.block();
    await stage.write('a', 1);
    const config = { classicTopics: { [TOPIC]: { subscriptions: ['billing'], active: 'a' } } };
    const check = await stage.call('check', config);
    const drill = await stage.call(`switch ${TOPIC} --from a --to b --dry-run`, config);
    for (const gap of [
      'replicator from a to b has a backlog',
      'retention on b',
      'compactionThreshold on b',
      'deduplication on b',
    ])
      expect([check.said.join(), drill.said.join()]).toEqual([has(gap), has(gap)]);
    expect(check.code).toBe(1);
  }));

it('check names a policy that the standby of a scalable topic lacks', () =>
  onMove({ to: 'scalable' }, async (move) => {
    for (const cluster of ['east', 'west']) {
      move.stage.broker(cluster).controller.create(DESTINATION, 1);
      move.subscribe(cluster);
    }
    move.stage.broker('west').disk.namespaces.set('geo/shop', {});
    move.config = {};
    move.protect();
    expect(await said(move, 'check')).toEqual([0, has('the policy retention on west')]);
  }));

it('after the cut-over, the status, check and --terminate see a connected replicator that does not drain', () =>
  onReplicated(async (move) => {
    await move.start();
    expect((await move.call(CUTOVER))[0]).toBe(0);
    const unblock = routeBetween(move.stage.network, 'east', 'west').block();
    move.write('east', 2);
    const stall = has(`the destination ${DESTINATION} on east is not replicated to west`);
    for (const line of ['check', `${CUTOVER} --terminate --dry-run`, `${CUTOVER} --terminate`])
      expect(await said(move, line), line).toEqual([1, stall]);
    expect(await said(move, 'status')).toEqual([expect.anything(), stall]);
    expect(move.topic('old').stored.terminatedAt).toBeUndefined();
    expect((await move.call(`${CUTOVER} --terminate --dry-run --force`))[0]).toBe(0);
    setTimeout(unblock, 5_000);
    expect(await said(move, `${CUTOVER} --terminate`)).toEqual([0, has('terminated the source')]);
    await pass(30_000);
    expect(await said(move, 'status')).toEqual([0, has('no problems')]);
  }));

it('a policy that only might reject copies is a warning with its remedy, and needs no acceptance', () =>
  onReplicated(async (move) => {
    move.stage.broker('west').createClassic(DESTINATION, 0);
    move.stage.broker('west').disk.topicPolicies.set(DESTINATION, { maxMessageSize: 9_000 });
    await move.start();
    const warning = expect.stringMatching(
      /maxMessageSize is 9000 on west.*stops Pulsar's replicator.*change that on west/,
    );
    for (const line of [`${CUTOVER} --dry-run`, CUTOVER]) expect(await said(move, line)).toEqual([0, warning]);
  }));

it('the dry run refuses a standby whose schema rejects each copy that the move will bring', () =>
  onReplicated(async (move) => {
    const { stage } = move;
    const schemaOf = (type: string) => {
      const definition = JSON.stringify({ type: 'record', name: 'Order', fields: [{ name: 'id', type }] });
      return [{ type: 4, definition }];
    };
    stage.broker('old').disk.schemas.set(SOURCE, schemaOf('int'));
    stage.broker('west').createClassic(DESTINATION, 0);
    stage.broker('west').disk.schemas.set(DESTINATION, schemaOf('string'));
    await move.start();
    expect(await said(move, `${CUTOVER} --dry-run`)).toEqual([1, has('west rejects the copies')]);
    stage.broker('west').disk.schemas.set(DESTINATION, schemaOf('int'));
    expect((await move.call(`${CUTOVER} --dry-run`))[0]).toBe(0);
  }));

function giveConflictingSchemas({ stage }: Move, format = 4): void {
  const versions = ['int', 'string'].map((type) => ({
    type: format,
    definition: JSON.stringify({ type: 'record', name: 'Order', fields: [{ name: 'id', type }] }),
  }));
  stage.broker('old').disk.schemas.set(SOURCE, versions);
}

const CONFLICT = 'the 1st and 2nd schema of the topic conflict under the strategy FULL of west';

it('schemas that conflict on the standby stop the cut-over before the fence, until the standby allows them', () =>
  onReplicated(async (move) => {
    giveConflictingSchemas(move);
    move.settings.accept = ['standby', 'standby:replicator'];
    await move.start();
    for (const line of [`${CUTOVER} --dry-run`, CUTOVER, `${CUTOVER} --force`]) {
      const [code, text] = await said(move, line);
      expect([code, text, text], line).toEqual([1, has(CONFLICT), has('accept: [standby:schemas]')]);
      expect(text).not.toContain('stopping the producers');
    }
    move.stage.broker('west').createClassic(DESTINATION, 0);
    move.stage.broker('west').disk.topicPolicies.set(DESTINATION, { schemaCompatibilityStrategy: 'ALWAYS_COMPATIBLE' });
    expect(await said(move, CUTOVER)).toEqual([0, expect.not.stringContaining('conflict')]);
  }));

it('versions of a Protobuf schema stop no cut-over, because the standby does not compare them', () =>
  onReplicated(async (move) => {
    const protobuf = 3;
    giveConflictingSchemas(move, protobuf);
    await move.start();
    expect(await said(move, CUTOVER)).toEqual([0, expect.not.stringContaining('conflict')]);
  }));

it('a subscription with replicateSubscriptionState only draws a warning if the destination has no standby', () =>
  onMove({}, async (move) => {
    move.topic('old').replication.subscriptions.add('app');
    move.write('old', 3);
    await move.start();
    const warning = /warning: .*Pulsar's replication of the subscription app/;
    expect(await said(move, CUTOVER)).toEqual([0, expect.stringMatching(warning)]);
    const received = move.consume('east');
    await pass();
    expect(received).toHaveLength(3);
  }));

it('a cut-over whose fence is set already finishes although the schemas conflict, and warns of them', () =>
  onReplicated(async (move) => {
    giveConflictingSchemas(move);
    await move.start();
    const store = storeOf(SOURCE, 'old', 'east', DESTINATION);
    const records = new MoveRecords(move.stage.connect('earlier', 'east').state, store);
    await records.setCutover({ stage: 'fencing', marks: { source: new Map(), destination: new Map() }, rights: [] });
    expect(await said(move, 'check')).toEqual([0, expect.not.stringContaining('standby:schemas')]);
    expect(await said(move, CUTOVER)).toEqual([0, expect.stringMatching(`warning: .*${CONFLICT}.*start producers`)]);
  }));

it('after --terminate, the status and check name a stalled replicator with the remedy for accepted schemas', () =>
  onReplicated(async (move) => {
    giveConflictingSchemas(move);
    move.settings.accept = ['standby', 'standby:schemas'];
    await move.start();
    expect(await said(move, `${CUTOVER} --terminate`)).toEqual([0, has('terminated the source')]);
    // The replicator stays connected, and gets no copy confirmed.
    const unblock = routeBetween(move.stage.network, 'east', 'west').block();
    move.write('east', 2);
    await pass(90_000);
    const stall = expect.stringMatching(/is not replicated to west.*on west to ALWAYS_COMPATIBLE/);
    expect(await said(move, 'status')).toEqual([0, stall]);
    expect(await said(move, 'check')).toEqual([1, stall]);
    unblock();
    await pass(60_000);
    expect(await said(move, 'status')).toEqual([0, has('no problems')]);
  }));

it('a warning about the standby comes once before the cut-over stops the applications', () =>
  onReplicated(async (move) => {
    move.stage.broker('west').createClassic(DESTINATION, 0);
    move.stage.broker('west').disk.topicPolicies.set(DESTINATION, { maxMessageSize: 9_000 });
    await move.start();
    const [, text] = await move.call(CUTOVER);
    const steps = text.match(/warning: .*maxMessageSize is 9000|stopping the producers|start producers/g);
    expect(steps).toEqual([has('warning'), 'stopping the producers', 'start producers']);
  }));
