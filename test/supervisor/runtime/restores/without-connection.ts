import type { RemoteTopic, Send, SendResult } from 'isthmus';
import type { RestoreStage } from './restore-stage.js';

/** A producer without a connection, as over HTTP. It calls `beforeSend`, and its send arrives even if that restores the remote. */
export function withoutConnection({ port }: RestoreStage, beforeSend: () => void): RemoteTopic['open'] {
  return async (source, segmentId, onResult) => {
    const opened = await port.open(source, segmentId, onResult);
    if (opened.type !== 'opened') return opened;
    await opened.producer.close();
    let sending = Promise.resolve();
    const sendAlone = async (send: Send) => {
      beforeSend();
      const result = Promise.withResolvers<SendResult>();
      const again = await port.open(source, segmentId, result.resolve);
      if (again.type !== 'opened') throw new Error(`the producer cannot be opened: ${again.type}`);
      again.producer.send(send);
      onResult(await result.promise);
      await again.producer.close();
    };
    const send = (one: Send) => {
      sending = sending.then(() => sendAlone(one));
    };
    return { ...opened, producer: { ...opened.producer, send, close: () => sending } };
  };
}
