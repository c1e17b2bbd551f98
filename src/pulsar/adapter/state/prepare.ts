/** Prepares the state topic of a destination cluster, in which processes store their progress, or reports what is missing. */
import { IsthmusError, show } from '../../../modules/errors.js';
import type { AdminFailure, AdminResult, PulsarAdmin } from '../admin/index.js';

/** The requests to the admin REST that `prepareState` needs. */
export type StateAdmin = Pick<
  PulsarAdmin,
  'namespacePolicy' | 'setNamespacePolicy' | 'createNamespace' | 'persistentTopics' | 'createPersistent'
>;

/** The options of `prepareState`. */
export interface PrepareStateOptions {
  /** The name of the state topic, `persistent://tenant/namespace/name`. Nothing else should use its namespace. */
  readonly topic: string;
  /** Dry run: if true, the missing setup steps are only reported. */
  readonly checkOnly?: boolean;
}

/** The setup steps and failures from preparing the state topic, as texts for operators. Empty if no setup was needed. */
export interface StatePreparation {
  /** The setup steps that were performed or, in a dry run (`checkOnly`), that are still needed. */
  readonly steps: readonly string[];
  /** The setup steps that failed, with reasons. An operator must perform any step that failed for lack of permissions. */
  readonly problems: readonly string[];
}

/** Compaction starts when the state topic has grown by this number of bytes. */
const COMPACTION_BYTES = 1024 * 1024;

/**
 * Creates the state topic and its namespace, and sets the policies that they need. Compaction is enabled before the first
 * record is written, because the broker could otherwise delete the records. Throws `invalidArgument` for an invalid topic name.
 */
export async function prepareState(admin: StateAdmin, options: PrepareStateOptions): Promise<StatePreparation> {
  const { steps, problems } = await tryToPrepare(admin, options);
  return { steps, problems };
}

/** `unanswered` is a problem that a later attempt may not have, because a broker was busy or down. */
export async function tryToPrepare(
  admin: StateAdmin,
  { topic, checkOnly = false }: PrepareStateOptions,
): Promise<StatePreparation & { readonly unanswered: string | undefined }> {
  const namespace = namespaceOf(topic);
  const steps: string[] = [];
  const problems: string[] = [];
  let unanswered: string | undefined;
  const failed = (what: string, { type, reason }: AdminFailure) => {
    problems.push(`${what}: ${type}, ${reason}`);
    if (type === 'unavailable') unanswered ??= `${what}: ${reason}`;
  };
  const step = async (what: string, work: () => Promise<AdminResult<void>>) => {
    const result = checkOnly ? ({ type: 'ok' } as const) : await work();
    if (result.type === 'ok') steps.push(what);
    // Ignore a conflict, because it means that another process has performed this step at the same time.
    else if (result.type !== 'conflict') failed(what, result);
  };

  const [threshold, ttl, topics] = await Promise.all([
    admin.namespacePolicy(namespace, 'compactionThreshold'),
    admin.namespacePolicy(namespace, 'messageTTL'),
    admin.persistentTopics(namespace),
  ]);
  const isMissing = threshold.type === 'notFound';
  if (isMissing) await step(`namespace ${namespace}`, () => admin.createNamespace(namespace));
  if (isMissing || (threshold.type === 'ok' && !isPositive(threshold.value))) {
    await step(`compaction threshold of ${namespace}`, () =>
      admin.setNamespacePolicy(namespace, 'compactionThreshold', COMPACTION_BYTES),
    );
  } else if (threshold.type !== 'ok') {
    failed(`compaction threshold of ${namespace}`, threshold);
  }
  if (!isMissing) {
    // `notFound` means that another process has just created the namespace.
    if (ttl.type !== 'ok' && ttl.type !== 'notFound') {
      failed(`time to live in ${namespace}`, ttl);
    } else if (ttl.type === 'ok' && isPositive(ttl.value)) {
      await step(`no time to live in ${namespace}`, () => admin.setNamespacePolicy(namespace, 'messageTTL', 0));
    }
  }
  if (topics.type === 'ok' ? !topics.value.includes(topic) : topics.type === 'notFound') {
    // A broker looks at the policies when it loads the topic.
    if (unanswered === undefined) await step(`topic ${topic}`, () => admin.createPersistent(topic));
  } else if (topics.type !== 'ok') failed(`topic ${topic}`, topics);
  return { steps, problems, unanswered };
}

function isPositive(value: unknown): boolean {
  return typeof value === 'number' && value > 0;
}

function namespaceOf(topic: string): string {
  const namespace = /^persistent:\/\/([^/]+\/[^/]+)\/[^/]+$/.exec(topic)?.[1];
  if (namespace !== undefined) return namespace;
  throw new IsthmusError('invalidArgument', `topic ${show(topic)}: persistent://tenant/namespace/name is needed`);
}
