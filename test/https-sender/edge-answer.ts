import { type TargetAnswer, textAnswer } from '../../src/https-sender/fake-target/index.js';

/** An HTML answer, as from a proxy in front of the target server. */
export function edgeAnswer(status: number, headers?: TargetAnswer['headers']): TargetAnswer {
  return textAnswer(status, 'text/html', `<html><body><h1>${status}</h1></body></html>\n`, headers);
}
