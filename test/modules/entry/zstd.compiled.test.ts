/** Repeats the quick tests of compression, with zstd-napi among the implementations of zstd. */
import './batch.test.js';
import './codecs.test.js';
