/** `npm run write -- topic-creation`: prints the decision for each pair of topics, beside what Pulsar does. */
import { creationMarkdown } from './markdown.js';

console.log(creationMarkdown());
