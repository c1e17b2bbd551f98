/** The status page, the status document, the metrics and the progress line of the program. */
export { sizeText } from './catch-up.js';
export { compareLayouts } from './compare.js';
export { settingsDigests } from './differing-settings.js';
export {
  type StatusDocument,
  type StatusView,
  type SubscriptionLine,
  statusDocument,
  type TopicView,
} from './document.js';
export { grouped } from './grouped.js';
export { joinStatus, statusOf } from './join.js';
export { metricsText } from './metrics.js';
export { readableStatus } from './other-versions.js';
export { storedOutageLines } from './outage-text.js';
export { withOutageReports } from './outages.js';
export { ProgressLine } from './progress-line.js';
export { remedyText } from './remedy.js';
export { type StatusServer, type StatusServerOptions, startStatusServer } from './server.js';
export { statusText } from './text.js';
export { unclosedLines, unclosedText } from './unclosed-moves.js';
export { duration, plural, printable, timeText } from './words.js';
