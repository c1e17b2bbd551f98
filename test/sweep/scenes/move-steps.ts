/** The configurations and steps that the scenes of a move share. */
import { TOPIC } from '../../pulsar/classic/stage.js';
import type { Step } from '../scene.js';
import { ALL, called, deleted, halfConsumed, on, running } from './steps.js';

export const CUTOVER = `cutover ${TOPIC}`;
export const UNDO = `${CUTOVER} --undo`;
export const MOVE = { moves: { [TOPIC]: { from: 'a', to: 'b' } } };
export const GROUP = { moves: { [ALL]: { from: 'a', to: 'b' } } };
export const COPYING = { moves: { [TOPIC]: { from: 'a', to: 'b', copyAttributes: true } } };

export const after = (config: object, ...all: Step[]) => ({
  config,
  senders: [],
  prepare: [deleted('b'), halfConsumed, ...all],
});
export const moving = (...all: Step[]) => after(MOVE, running(MOVE, 10), ...all);
export const granted: Step = (stage) => stage.broker('a').setRights(TOPIC, 'app', ['consume', 'produce']);
export const retryTopic: Step = (stage) =>
  stage.broker('a').createClassic(`${TOPIC}-billing-RETRY`, 0)[0]?.subscribe('billing', 'earliest');
export const cutOver = called(CUTOVER, MOVE);
export const connected = (cluster: string) => on(cluster, (site) => site.connect());
export const moveWith = (settings: object) => ({ moves: { [TOPIC]: { from: 'a', to: 'b', ...settings } } });
export const partitioned =
  (cluster: string, count: number): Step =>
  (stage) =>
    stage.broker(cluster).createClassic(TOPIC, count);
