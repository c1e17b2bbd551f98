/** Runs deploy/cluster-alerts.yaml in promtool, on the metrics that OpenTelemetry's SDK collects from `replicateCluster`. */
import { execFileSync } from 'node:child_process';
import { observeCluster, type Peer } from 'isthmus/replication';
import { it } from 'vitest';
import { collector } from '../../replication/cluster/collector.js';
import { nodesStage } from '../../replication/cluster/nodes-stage.js';
import { fail, MINUTE, operatorStage } from '../../replication/cluster/operator-stage.js';
import { newStage } from '../../replication/cluster/stage.js';
import { expectAlerts } from '../../support/promtool.js';

const RULES = 'deploy/cluster-alerts.yaml';

function monitored(addsUnits = true) {
  const stage = operatorStage();
  const scrapes: string[] = [];
  let processes = 0;
  let scrape = async () => '';

  /** Each process has its own label `instance`, as in Kubernetes. After `abort`, the process goes on without its replication. */
  function start(peers?: Record<string, Peer<string>>) {
    const [replication, sdk, instance] = [stage.start(peers), collector(), processes++];
    observeCluster(replication, sdk.meter);
    scrape = async () => (await sdk.scrape(addsUnits)).replaceAll('{', `{instance="${instance}",`);
    const crash = () => {
      replication.crash();
      scrape = async () => '';
    };
    return { ...replication, crash, abort: replication.crash };
  }

  /** Scrapes once a minute, and then expects exactly these alerts. */
  async function expectAfter(minutes: number, alerts: readonly string[]): Promise<void> {
    for (let minute = 0; minute < minutes; minute++) {
      await stage.pass(MINUTE);
      scrapes.push(await scrape());
    }
    expectAlerts(scrapes, alerts, RULES);
  }

  function loseBatch(): void {
    stage.east.trim('a', stage.produce('a', 'lost').position);
    stage.produce('a', 'kept');
  }
  stage.produce('a', 'first');
  return { ...stage, start, expectAfter, loseBatch };
}

it('promtool accepts the rules', () => {
  execFileSync('promtool', ['check', 'rules', RULES]);
});

it.each([true, false])('IsthmusPeerLags fires in an outage, and ends with it (units in names: %s)', async (units) => {
  const { start, produce, network, expectAfter } = monitored(units);
  start();
  await expectAfter(7, []);
  network.isDown = true;
  produce('a', 'second');
  await expectAfter(4, []);
  await expectAfter(4, ['IsthmusPeerLags']);
  network.isDown = false;
  await expectAfter(1, []);
});

it('IsthmusPeerLags fires for the unknown lag of an absent peer, and IsthmusClusterNotHealthy follows', async () => {
  const { start, expectAfter } = monitored();
  const first = start();
  await expectAfter(1, []);
  first.crash();
  start({});
  await expectAfter(6, ['IsthmusPeerLags']);
  await expectAfter(15, ['IsthmusPeerLags', 'IsthmusClusterNotHealthy']);
});

it('IsthmusPeerBlocked fires for a rejected batch, and IsthmusPeerSkippedBatches after its skip', async () => {
  const { start, produce, run, west, expectAfter } = monitored();
  west.reasonToReject = (batch) => (batch === 'poison' ? 'no schema' : undefined);
  produce('a', 'poison');
  const east = start();
  await expectAfter(3, ['IsthmusPeerBlocked']);
  await run(east.skip(east.statusOf().blocked[0] ?? fail('no batch is blocked')));
  await expectAfter(1, ['IsthmusPeerSkippedBatches']);
});

it('IsthmusPeerLostBatches fires for an hour after a loss, and not again after a restart', async () => {
  const { start, loseBatch, expectAfter } = monitored();
  const first = start();
  await expectAfter(2, []);
  loseBatch();
  await expectAfter(1, ['IsthmusPeerLostBatches']);
  await expectAfter(58, ['IsthmusPeerLostBatches']);
  await expectAfter(2, []);
  first.crash();
  start();
  await expectAfter(2, []);
});

it('IsthmusClusterSilent fires without a process, and a loss in that time fires at the first scrape after it', async () => {
  const { start, loseBatch, expectAfter } = monitored();
  const first = start();
  await expectAfter(2, []);
  first.crash();
  loseBatch();
  await expectAfter(90, ['IsthmusClusterSilent']);
  start();
  await expectAfter(1, ['IsthmusPeerLostBatches']);
});

it('IsthmusPeerLostBatches fires for a peer that has joined again, although its count is below its old count', async () => {
  const { start, peer, run, loseBatch, expectAfter } = monitored();
  const first = start();
  await expectAfter(1, []);
  loseBatch();
  await expectAfter(63, []);
  await run(first.removePeer('west'));
  await run(first.addPeer('west', peer('west')));
  await expectAfter(2, []);
  loseBatch();
  await expectAfter(1, ['IsthmusPeerLostBatches']);
});

it('IsthmusPeerLags ends with the removal of a dead peer', async () => {
  const { start, network, run, expectAfter } = monitored();
  network.isDown = true;
  const east = start();
  await expectAfter(7, ['IsthmusPeerLags']);
  await run(east.removePeer('west'));
  await expectAfter(1, []);
});

it('only IsthmusClusterSilent fires for a process that outlives its replication', async () => {
  const { start, network, expectAfter } = monitored();
  network.isDown = true;
  const east = start();
  await expectAfter(1, []);
  east.abort();
  await expectAfter(25, ['IsthmusClusterSilent']);
});

/** The node `one` of east sends the topic `a`, and the node `two` sends `b`. Each node has its own metrics. */
function monitoredNodes() {
  const stage = nodesStage();
  const scrapes: string[] = [];
  const running = new Map<string, () => Promise<string>>();

  function start(name: string) {
    const [node, { meter, scrape }] = [stage.east.start(name), collector()];
    observeCluster(node, meter);
    running.set(name, async () => (await scrape(true)).replaceAll('{', `{instance="${name}",`));
    const exit = () => {
      node.stop();
      running.delete(name);
    };
    return { ...node, exit };
  }

  async function expectAfter(minutes: number, alerts: readonly string[]): Promise<void> {
    for (let minute = 0; minute < minutes; minute++) {
      await stage.pass(MINUTE);
      scrapes.push((await Promise.all(Array.from(running.values(), (scrape) => scrape()))).join('\n'));
    }
    expectAlerts(scrapes, alerts, RULES);
  }
  stage.east.create('a', 'one');
  stage.east.create('b', 'two');
  return { ...stage, one: start('one'), two: start('two'), start, expectAfter };
}

it('a healthy node hides neither the lag nor the blocked batch of another node', async () => {
  const { east, west, expectAfter } = monitoredNodes();
  west.store.reasonToReject = () => 'no schema';
  east.produce('b', 'poison');
  await expectAfter(22, ['IsthmusPeerLags', 'IsthmusPeerBlocked', 'IsthmusClusterNotHealthy']);
});

it('a rolling deploy fires nothing, although each new node shows the stored count of an old loss', async () => {
  const { east, one, two, start, expectAfter } = monitoredNodes();
  await expectAfter(2, []);
  east.store.trim('a', east.produce('a', 'lost').position);
  east.produce('a', 'kept');
  await expectAfter(1, ['IsthmusPeerLostBatches']);
  await expectAfter(61, []);
  one.exit();
  await expectAfter(7, []);
  start('three');
  await expectAfter(1, []);
  two.stop();
  start('four');
  await expectAfter(1, []);
  await expectAfter(25, []);
});

/** East sends to west, whose processes each have their own metrics. */
function monitoredReceivers(addsUnits = true) {
  const stage = newStage(['east', 'west']);
  const { east, west, pass } = stage;
  const scrapes: string[] = [];
  const processes = new Map<string, () => Promise<string>>();

  function observe(instance: string, source: Parameters<typeof observeCluster<string>>[0]): void {
    const { meter, scrape } = collector();
    observeCluster(source, meter);
    processes.set(instance, async () => (await scrape(addsUnits)).replaceAll('{', `{instance="${instance}",`));
  }

  /** The first scrape has the time 0 in promtool, so each scrape comes before its minute. */
  async function expectAfter(minutes: number, alerts: readonly string[]): Promise<void> {
    for (let minute = 0; minute < minutes; minute++) {
      scrapes.push((await Promise.all(Array.from(processes.values(), (scrape) => scrape()))).join('\n'));
      await pass(MINUTE);
    }
    expectAlerts(scrapes, alerts, RULES);
  }
  observe('receiver', west.receiver);
  east.start();
  return { ...stage, observe, processes, expectAfter };
}

it.each([true, false])('IsthmusSenderSilent fires while a sender is down (units in names: %s)', async (units) => {
  const { east, expectAfter } = monitoredReceivers(units);
  await expectAfter(8, []);
  east.stop();
  await expectAfter(5, []);
  await expectAfter(3, ['IsthmusSenderSilent']);
  east.start();
  await expectAfter(2, []);
});

it('IsthmusSenderSilent takes the newest time of all processes, also of a process that has ended', async () => {
  const { east, west, observe, processes, expectAfter } = monitoredReceivers();
  await expectAfter(2, []);
  observe('first', west.start({}, {}));
  await expectAfter(10, []);
  east.stop();
  processes.clear();
  observe('second', west.start({}, {}));
  await expectAfter(8, ['IsthmusSenderSilent']);
});

it('IsthmusSenderSilent does not fire for a removed peer, also without a replication, until it joins again', async () => {
  const { east, west, observe, settle, expectAfter } = monitoredReceivers();
  await expectAfter(2, []);
  observe('first', west.start());
  await expectAfter(1, []);
  await settle(west.replication.removePeer('east'));
  east.stop();
  await expectAfter(10, []);
  west.stop();
  await expectAfter(10, ['IsthmusClusterSilent']);
  observe('second', west.start());
  await expectAfter(8, ['IsthmusSenderSilent']);
});

it('IsthmusSenderSilent does not blame the sender while the receiving cluster is down', async () => {
  const { west, observe, processes, expectAfter } = monitoredReceivers();
  observe('first', west.start({}, {}));
  await expectAfter(2, []);
  processes.delete('receiver');
  west.stop();
  await expectAfter(10, ['IsthmusClusterSilent']);
});
