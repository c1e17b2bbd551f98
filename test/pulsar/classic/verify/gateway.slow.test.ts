/** A gateway before the admin address answers 404, while the brokers behind it are healthy. */
import { expect, it } from 'vitest';
import { NAMESPACE, onStage, pass, type Stage, TOPIC } from '../stage.js';

function hide(stage: Stage, paths: RegExp): () => void {
  const broker = stage.broker('a');
  const serve = broker.serve.bind(broker);
  broker.serve = (request, process, answer) =>
    paths.test(request.url.pathname)
      ? answer({ status: 404, text: '404 page not found' })
      : serve(request, process, answer);
  return () => Object.assign(broker, { serve });
}

it("the audit's report of a loss outlasts a gateway's 404", () =>
  onStage({}, async (stage) => {
    const program = stage.program('one', { classicTopics: { [`${NAMESPACE}/*`]: { audit: true } } });
    await pass(60_000);
    await stage.drop(2);
    await stage.write('a', 1);
    await pass(130_000);
    const show = hide(stage, /./);
    await pass(300_000);
    show();
    await pass(300_000);
    expect(program.status().problems).toMatchObject([
      { severity: 'critical', cause: expect.stringContaining('2 messages') },
    ]);
  }));

it("the audit finds a loss that happens during a gateway's 404", () =>
  onStage({}, async (stage) => {
    const program = stage.program('one', { classicTopics: { [`${NAMESPACE}/*`]: { audit: true } } });
    await pass(130_000);
    const show = hide(stage, /./);
    await pass(300_000);
    await stage.drop(2);
    await stage.write('a', 1);
    show();
    await pass(300_000);
    expect(program.status().problems).toMatchObject([
      { severity: 'critical', cause: expect.stringContaining('2 messages') },
    ]);
  }));

it('verify works if a gateway hides the version and the list of clusters', () =>
  onStage({}, async (stage) => {
    await stage.write('a', 1);
    hide(stage, /(version|clusters)$/);
    expect(await stage.call(`verify ${TOPIC}`)).toMatchObject({ code: 0 });
  }));

it('check accepts a move if a gateway hides the version of its source', () =>
  onStage({ senders: [] }, async (stage) => {
    hide(stage, /version$/);
    expect(await stage.call('check', { moves: { [TOPIC]: { from: 'a', to: 'b' } } })).toMatchObject({ code: 0 });
  }));
