/** The command `run`. */
import { messageOf } from '../../../../modules/errors.js';
import type { Call } from '../../arguments.js';
import { type Config, ConfigFollower } from '../../config/index.js';
import type { ConfiguredCluster } from '../../configured-cluster.js';
import { type Print, textLog } from '../../output.js';
import { ProgressLine, type StatusServer, startStatusServer } from '../../status/index.js';
import { Program } from './program.js';

const SHOW_MS = 250;

/** Replicates until `end` resolves. The supervisor checks each cluster and topic itself, and repeats failed checks. */
export async function run(
  call: Call,
  config: Config,
  clusters: ReadonlyMap<string, ConfiguredCluster>,
  print: Print,
  end: Promise<void>,
): Promise<number> {
  const progress = call.log === 'text' && process.stdout.isTTY ? new ProgressLine(process.stdout) : undefined;
  const log = print.entry ?? textLog((line) => (progress === undefined ? print.log(line) : progress.log(line)));
  const program = new Program(config, clusters, log, call.trace, call.suggest);
  const stopping = new AbortController();
  const follower = new ConfigFollower(call.config, config, {
    onChange: (changed) => {
      for (const hint of changed.hints ?? []) log(`${call.config}: ${hint}`);
      program.change(changed);
    },
    onChecked: (faults) => {
      program.refuseConfiguration(faults?.[0]);
      if (faults !== undefined)
        log(`the changed configuration has errors and is not applied:\n${faults.join('\n')}`, {
          level: 'warning',
          code: 'program',
        });
    },
  });
  // The signal is handled until the program has stopped, because Node would otherwise end the process at once.
  const reload = () => {
    if (stopping.signal.aborted) return;
    if (follower.reload() === 'unchanged') log(`${call.config} was read again, and has not changed`);
  };
  process.on('SIGHUP', reload);
  let server: StatusServer | undefined;
  try {
    if (config.http !== undefined) {
      server = await startStatusServer({
        ...config.http,
        status: (page) => program.statusOfAll(page),
        isReady: () => program.isReady,
        metrics: program.metrics,
      });
      log(`status page: ${server.url}`);
    }
    program.start();
    const following = follower.follow(stopping.signal);
    const timer = setInterval(() => progress?.show(program.status({ limit: 0 })), SHOW_MS);
    await Promise.race([end, following]);
    clearInterval(timer);
    progress?.end();
    log('stopping');
    return 0;
  } catch (error) {
    log(messageOf(error), { level: 'error', code: 'program' });
    return 1;
  } finally {
    stopping.abort();
    await program.stop();
    await server?.close();
    process.off('SIGHUP', reload);
  }
}
