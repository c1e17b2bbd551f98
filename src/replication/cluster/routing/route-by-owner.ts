/** Divides a request among the nodes, and puts their answers back into the order of the jobs. */
import { checkFunction, checkInteger, checkObject, messageOf, refuseArgument, show } from '../../../modules/errors.js';
import type { Wait } from '../../send-queue/index.js';
import type { Receive } from '../options.js';
import { type Answer, failed, formatResponse, type LoadedJob, parseRequest, unwritable } from '../wire/index.js';
import { OwnerLink } from './owner-link.js';
import { Part } from './part.js';
import { joinedChanges, joinedGenerations, joinedProbe } from './whole-cluster.js';

/** A peer waits 10 s for its probe, which must not fail because of one silent node. */
const TIMEOUT_MS = { usual: 3_000, most: 8_000 };

/** Returns the name of the node that stores this topic, or would store it. All processes must get the same result. */
export type OwnerOf = (topic: string) => string;

/** The options of `routeByOwner`. */
export interface RouteByOwnerOptions {
  /** The name of this cluster, which all its nodes share. */
  readonly cluster: string;
  readonly ownerOf: OwnerOf;
  /** The only timer of the function, as for `replicateCluster`. */
  readonly wait: Wait;
  /** A node whose response is late gets a probe, and counts as down if that takes longer than this. Default 3,000, at most 8,000. */
  readonly timeoutMs?: number | undefined;
}

/**
 * Returns the `receive` of a cluster whose nodes have their own stores. `nodes` has the `receive` of each node, or a function that
 * carries a request there. Each node gets the work for its topics. A node that fails or hangs holds up only those topics, and their
 * senders become unhealthy. Throws `invalidArgument` for invalid options. The result rejects like that of `createReceiver`.
 */
export function routeByOwner<Data>(
  nodes: Readonly<Record<string, Receive<Data>>>,
  options: RouteByOwnerOptions,
): Receive<Data> {
  const links = linksTo(nodes, options);
  const { cluster, ownerOf } = options;
  return async (request) => {
    const jobs = parseRequest(request, cluster);
    const parts = links.map((link) => new Part(link));
    const answers = jobs.map((loaded) => answerJob(loaded, parts, ownerOf).catch(failed));
    for (const part of parts) part.send(request.from);
    return formatResponse(await Promise.all(answers));
  };
}

/** Adds the job to the parts before it awaits anything, because the caller sends the parts next. */
async function answerJob<Data>(
  loaded: LoadedJob<Data>,
  parts: readonly Part<Data>[],
  ownerOf: OwnerOf,
): Promise<Answer> {
  const { job } = loaded;
  switch (job.kind) {
    case 'describe':
    case 'store':
    case 'refill':
    case 'exchange':
      try {
        return partFor(job.topic, parts, ownerOf).add(job, loaded.batches);
      } catch (cause) {
        return unwritable(`the topic has no node: ${messageOf(cause)}`);
      }
    case 'probe':
      return joinedProbe(parts, job);
    case 'changes':
      return joinedChanges(parts, job);
    case 'listGenerations':
      return joinedGenerations(parts, job);
    default:
      return { type: 'unknownKind' };
  }
}

function partFor<Data>(topic: string, parts: readonly Part<Data>[], ownerOf: OwnerOf): Part<Data> {
  if (typeof topic !== 'string') refuseArgument('the topic of the job', topic, 'its name');
  const owner = ownerOf(topic);
  const part = parts.find(({ node }) => node === owner);
  return part ?? refuseArgument(`ownerOf(${show(topic)})`, owner, `one of ${show(parts.map(({ node }) => node))}`);
}

function linksTo<Data>(
  nodes: Readonly<Record<string, Receive<Data>>>,
  options: RouteByOwnerOptions,
): OwnerLink<Data>[] {
  checkObject('nodes', nodes);
  checkObject('options', options);
  const { cluster, ownerOf, wait } = options;
  if (typeof cluster !== 'string' || cluster === '')
    refuseArgument('options.cluster', cluster, 'the name of this cluster');
  checkFunction('options.ownerOf', ownerOf);
  checkFunction('options.wait', wait);
  const timeoutMs = checkInteger('options.timeoutMs', options.timeoutMs ?? TIMEOUT_MS.usual, 1, TIMEOUT_MS.most);
  const entries = Object.entries(nodes);
  if (entries.length === 0) refuseArgument('nodes', nodes, 'an object with the receive of at least one node');
  return entries.map(([node, receive]) => {
    checkFunction(`nodes.${node}`, receive);
    return new OwnerLink(node, receive, { cluster, wait, timeoutMs });
  });
}
