/** Runs deploy/cluster-alerts.yaml in promtool, on the metrics that OpenTelemetry's SDK collects from `replicateCluster`. */
import { execFileSync } from 'node:child_process';
import { observeCluster, type Peer } from 'isthmus/replication';
import { it } from 'vitest';
import { collector } from '../../replication/cluster/collector.js';
import { fail, MINUTE, operatorStage } from '../../replication/cluster/operator-stage.js';
import { expectAlerts } from '../../support/promtool.js';

const RULES = 'deploy/cluster-alerts.yaml';

function monitored(addsUnits = true) {
  const stage = operatorStage();
  const scrapes: string[] = [];
  let processes = 0;
  let scrape = async () => '';

  /** Each process has its own label `instance`, as in Kubernetes. */
  function start(peers?: Record<string, Peer<string>>) {
    const [replication, sdk, instance] = [stage.start(peers), collector(), processes++];
    observeCluster(replication, sdk.meter);
    scrape = async () => (await sdk.scrape(addsUnits)).replaceAll('{', `{instance="${instance}",`);
    const crash = () => {
      replication.crash();
      scrape = async () => '';
    };
    return { ...replication, crash };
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
