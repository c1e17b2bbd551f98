/** Completes the format of a host whose batches are always copied verbatim. */
import { IsthmusError } from '../../modules/errors.js';
import type { BatchFormat } from '../send-queue/index.js';
import type { ClusterFormat } from './options.js';

export function batchFormatOf<Data, Message>(format: ClusterFormat<Data, Message>): BatchFormat<Data, Message> {
  return {
    sizeOf: (data) => format.sizeOf(data),
    decode: (data) => (format.decode === undefined ? refuse() : format.decode(data)),
    encode: (messages) => (format.encode === undefined ? refuse() : format.encode(messages)),
  };
}

function refuse(): never {
  const found = 'the batch exceeds maxRequestBytes, or does not fit a bucket of the peer';
  throw new IsthmusError('invalidArgument', `${found}: options.format must have decode and encode`);
}
