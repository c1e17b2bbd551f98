/** One fetch. The response is parsed here, because the client's parser would decode all its batches. */
import type { Reader } from '@platformatic/kafka';
import type { fetchV13 } from '@platformatic/kafka/apis';
import type { Fetched } from '../decide/committed.js';
import { changesOf, type FetchSession, type Requests } from '../decide/fetch-session.js';
import type { Address } from '../decide/layout.js';
import type { BrokerConnections } from './broker-connections.js';
import type { Client } from './client.js';
import { TOPIC_REQUESTS } from './requests.js';

export const READ_UNCOMMITTED = 0;
export const READ_COMMITTED = 1;
const MIN_BYTES = 1;
const MAX_BYTES = 8 * 2 ** 20;
const NO_RACK = '';
const DIVERGING_EPOCH_TAG = 0;

export interface PartitionResponse extends Fetched {
  readonly partition: number;
  readonly errorCode: number;
  /** The first offset that cannot be read yet. */
  readonly stableOffset: bigint;
  /** It is defined if the leader lacks the end of `lastFetchedEpoch`. The records of later epochs begin at this offset. */
  readonly divergesAt: bigint | undefined;
}

export interface FetchResponse {
  readonly errorCode: number;
  readonly sessionId: number;
  readonly partitions: readonly PartitionResponse[];
}

export type Fetch = (session: FetchSession, requests: Requests, waitMs: number) => Promise<FetchResponse>;

export function fetchFrom(connections: BrokerConnections, address: Address, topicId: string): Fetch {
  const { client } = connections;
  const request = client[TOPIC_REQUESTS.Fetch];
  const { key, version } = request.api;
  const api = client.createAPI<fetchV13.FetchRequest, FetchResponse>(
    key,
    version,
    request.createRequest,
    (_id, _key, _version, reader) => parseResponse(client, reader),
  );
  const ofTopic = <Item>(partitions: Item[]): { topicId: string; partitions: Item[] }[] =>
    partitions.length === 0 ? [] : [{ topicId, partitions }];
  return (session, requests, waitMs) => {
    const { changed, forgotten } = changesOf(session, requests);
    return connections.send(address, (to) =>
      api.async(
        to,
        waitMs,
        MIN_BYTES,
        MAX_BYTES,
        READ_COMMITTED,
        session.id,
        session.epoch,
        ofTopic(changed),
        ofTopic(forgotten),
        NO_RACK,
      ),
    );
  };
}

function parseResponse(client: Client, reader: Reader): FetchResponse {
  reader.skip(4); // The throttle time. The broker enforces it too.
  const errorCode = reader.readInt16();
  const sessionId = reader.readInt32();
  const topics = reader.readArray(() => {
    reader.skip(16); // The topic id.
    return reader.readArray(() => parsePartition(client, reader), true, false);
  });
  return { errorCode, sessionId, partitions: topics.flat() };
}

function parsePartition(client: Client, reader: Reader): PartitionResponse {
  const partition = reader.readInt32();
  const errorCode = reader.readInt16();
  reader.skip(8); // The high watermark.
  const stableOffset = reader.readInt64();
  reader.skip(8); // The start of the log.
  const aborted = reader.readArray(() => ({ producerId: reader.readInt64(), firstOffset: reader.readInt64() }));
  reader.skip(4); // The preferred replica.
  const log = reader.readBytes();
  let divergesAt: bigint | undefined;
  client.readKnownTaggedFields(reader, {
    [DIVERGING_EPOCH_TAG]: (field) => {
      const endOffset = field.skip(4).readInt64();
      if (endOffset >= 0n) divergesAt = endOffset;
    },
  });
  return { partition, errorCode, stableOffset, aborted, log, divergesAt };
}
