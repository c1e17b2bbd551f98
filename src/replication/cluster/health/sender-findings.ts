/** The findings about the topics that are sent to one peer. */
import { show } from '../../../modules/errors.js';
import type { Membership } from '../peers/index.js';
import { FAR_BEHIND_MS, type SenderStatus } from '../topics/index.js';
import { detail, type Finding, fault, unknown } from './finding.js';

export function* ofSender(peer: string, sender: SenderStatus, { openTopics }: Membership): Iterable<Finding> {
  const { state, failure, topics, blocked, failing, waitingExample, lagMs, knownLagMs } = sender;
  // A pause or an outage explains all other findings of the peer.
  if (state === 'paused') return yield fault(`The peer ${peer} is paused, so it gets nothing. Call resume.`);
  if (state === 'unreachable') {
    return yield fault(
      `The peer ${peer} is unreachable${detail(failure)} Check the peer, its store and your transport.`,
    );
  }
  if (topics.blocked > 0) {
    const [first] = blocked;
    const example = first && `${show(first.topic.name)} at ${first.position}: ${first.reason}`;
    const ofStore = topics.blocked > 1 ? 'First check that the store of the peer can write at all. ' : '';
    const remedy = `${ofStore}Remove the cause, or pass the batch to skip, which gives up its messages.`;
    yield fault(`A batch blocks ${countOf(topics.blocked)} for the peer ${peer}${detail(example)} ${remedy}`);
  }
  if (topics.waiting > 0) {
    const remedy =
      'If a cluster has deleted the topic by mistake, lower its generation with saveGeneration of your store. If the generations differ otherwise, go to the cluster with the lower one. If it never had the deleted topic, call raiseGeneration. Otherwise save the messages that you still need, and call deleteTopic.';
    yield fault(`The peer ${peer} cannot take ${countOf(topics.waiting)}${detail(waitingExample)} ${remedy}`);
  }
  if (failing.count > 0) {
    const remedy = 'They are retried. The reports name the store or the rule that fails.';
    yield fault(`Calls fail for ${countOf(failing.count)} and the peer ${peer}${detail(failing.example)} ${remedy}`);
  }
  const paused = topics.paused - openTopics.length;
  if (paused > 0) {
    yield fault(`A pause keeps ${countOf(paused)} from the peer ${peer}. Call resume with the name of each topic.`);
  }
  if (knownLagMs > FAR_BEHIND_MS) {
    const remedy =
      topics.blocked + topics.waiting + failing.count > 0
        ? 'First solve the other problems of this peer.'
        : 'If the lag does not fall, check the link, its maxBytesPerSecond and the store of the peer.';
    yield fault(`The peer ${peer} is ${Math.floor(knownLagMs / 1000)} s behind. ${remedy}`);
  } else if (lagMs !== undefined && lagMs > FAR_BEHIND_MS) {
    yield unknown(`The peer ${peer} can be up to ${Math.ceil(lagMs / 1000)} s behind, ${unseen(sender)}`);
  }
  if (state !== 'connected') yield unknown(`The peer ${peer} has not answered yet.`);
  else if (topics.starting > 0) {
    yield unknown(`The peer ${peer} has not been compared yet for ${countOf(topics.starting)}.`);
  } else if (lagMs === undefined && topics.blocked === 0)
    yield unknown(`The lag of the peer ${peer} is not known yet.`);
}

/** Ends the sentence about a lag that no known write explains. */
function unseen({ leastSeenTopic }: SenderStatus): string {
  const remedy = 'check the speed of the store and the load of this process.';
  if (leastSeenTopic === undefined) {
    return `because a new topic can have been unseen for that long. Unless there are over 50,000 topics, ${remedy}`;
  }
  const cause = `because the last look at the topic ${show(leastSeenTopic)} is that old. Only a write without wake waits for a look.`;
  return `${cause} The polls reach about 2,000 segments in a minute. If you have more, give the store the function changes. Otherwise, ${remedy}`;
}

function countOf(topics: number): string {
  return topics === 1 ? '1 topic' : `${topics} topics`;
}
