/** Checks the uuids of copied chunks. A consumer joins the chunks of one segment by their uuid alone. */
import { BrokenInvariant } from '../../../../src/testing/simulator/broken-invariant.js';

export class ChunkUuids {
  private readonly messages = new Map<string, object>();
  private readonly uuids = new Map<object, Map<string, string>>();

  /** `segment` names the remote segment, and `message` is the same object for all chunks of a message. */
  check(segment: string, uuid: string, message: object, what: string): void {
    if ((this.messages.get(`${segment} ${uuid}`) ?? message) !== message) {
      throw new BrokenInvariant(`verbatim: the chunk ${what} has the uuid of another message, ${uuid}`);
    }
    this.messages.set(`${segment} ${uuid}`, message);
    const own = this.uuids.get(message) ?? new Map<string, string>();
    if ((own.get(segment) ?? uuid) !== uuid) {
      throw new BrokenInvariant(`verbatim: the chunk ${what} has another uuid than the first chunk of its message`);
    }
    this.uuids.set(message, own.set(segment, uuid));
  }
}
