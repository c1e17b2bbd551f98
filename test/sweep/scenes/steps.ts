/** Small steps from which scenes are prepared. */
import { NAMESPACE, pass, type Stage, TOPIC } from '../../pulsar/classic/stage.js';
import { Site } from '../../pulsar/classic/sync/standby-stage.js';
import type { Policies } from '../../world/broker/disk.js';
import { registerSchema } from '../../world/broker/schemas.js';
import { type Command, runCommand } from '../command.js';
import { RESTART, type Step, startProgram, take } from '../scene.js';

export const ALL = `${NAMESPACE}/*`;
export const SYNCED = { subscriptions: ['billing'], active: 'a' };

export const wait =
  (seconds: number): Step =>
  () =>
    pass(seconds * 1_000);
/** Takes the step while the command runs. */
export const after30s =
  (step: Step): Step =>
  (stage) =>
    void pass(30_000).then(() => take(step, stage));

export const on =
  (cluster: string, act: (site: Site) => unknown): Step =>
  (stage) =>
    act(new Site(stage.broker(cluster)));
export const namespaceHas =
  (cluster: string, policies: Policies): Step =>
  (stage) =>
    stage.setPolicies(cluster, policies);
export const topicHas =
  (cluster: string, policies: Policies, topic = TOPIC): Step =>
  (stage) =>
    stage.broker(cluster).disk.topicPolicies.set(topic, policies);
export const subscribed =
  (cluster: string, name: string): Step =>
  (stage) =>
    stage.topic(cluster).subscribe(name, 'earliest');
export const deleted =
  (cluster: string): Step =>
  (stage) =>
    stage.broker(cluster).deleteTopic(`persistent://${TOPIC}`);

export const running =
  (config: object, seconds = 15): Step =>
  (stage) =>
    startProgram(stage, config, seconds * 1_000);
/** Starts a process, takes the steps, and stops it. */
export const ran = (config: object, ...meanwhile: Step[]): Step => [
  async (stage: Stage) => {
    const program = await startProgram(stage, config);
    await take(meanwhile, stage);
    await program.stop();
  },
  RESTART,
];
export const called =
  (line: string, config: object): Step =>
  async (stage) => {
    const { exit, lines } = await runCommand(stage, { line, config });
    if (exit !== 0) throw new Error(`${line} has failed: ${lines.join('\n')}`);
  };

/** `billing` on `a` has four messages, of which `m2` and `m3` are unacknowledged. */
export const halfConsumed = on('a', async (site) => {
  site.subscribe();
  site.publish('m', 4);
  await pass();
  site.consume('m2', 'm3');
});

export function addSchema(stage: Stage, cluster: string, definition: string) {
  return registerSchema(stage.broker(cluster).disk, stage.topic(cluster).name, { type: 4, definition }) as number;
}

export const producing =
  (cluster: string, name: string, access = 0): Step =>
  (stage) => {
    const ignore = () => undefined;
    const events = { onReady: ignore, onWaiting: ignore, onReceipt: ignore, onSendError: ignore, onClosed: ignore };
    stage
      .topic(cluster)
      .producers.add({ name, clientVersion: 'Pulsar-Java-v4.0.8', access, epoch: undefined, ...events });
  };

export const killedAt =
  (at: RegExp, command: Command): Step =>
  async (stage) => {
    const { exit, lines } = await runCommand(stage, { ...command, endsAt: at });
    if (exit !== 'killed') throw new Error(`${command.line} has not reached ${at}: ${lines.join('\n')}`);
  };

/** Gives a route of the admin API a fixed answer, for a state that the model cannot have. */
export const answering =
  (cluster: string, path: RegExp, text: string, status = 200): Step =>
  (stage) => {
    const broker = stage.broker(cluster);
    const serve = broker.serve.bind(broker);
    broker.serve = (request, caller, answer) =>
      serve(request, caller, (result) => answer(result && path.test(request.url.pathname) ? { status, text } : result));
  };
