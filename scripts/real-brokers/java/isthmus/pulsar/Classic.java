package isthmus.pulsar;

import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.TimeUnit;
import org.apache.pulsar.client.api.AuthenticationFactory;
import org.apache.pulsar.client.api.BatcherBuilder;
import org.apache.pulsar.client.api.ClientBuilder;
import org.apache.pulsar.client.api.CompressionType;
import org.apache.pulsar.client.api.Consumer;
import org.apache.pulsar.client.api.HashingScheme;
import org.apache.pulsar.client.api.Message;
import org.apache.pulsar.client.api.Producer;
import org.apache.pulsar.client.api.PulsarClient;
import org.apache.pulsar.client.api.Schema;
import org.apache.pulsar.client.api.SubscriptionInitialPosition;
import org.apache.pulsar.client.api.SubscriptionType;
import org.apache.pulsar.common.naming.TopicName;

/**
 * Applications on classic topics. This class uses only what the client of Pulsar 4.0 has, and runs with its jars. The value of a
 * message is its number, followed by padding. Each command has its own client, because a broker closes the whole connection of a
 * fenced producer.
 */
final class Classic {
    /** The names of the commands that should end. */
    private final Set<String> ended = ConcurrentHashMap.newKeySet();

    record Received(long number, String key, int partition, int consumer) {}

    void register(Map<String, Main.Command> commands) {
        commands.put("produce", this::produce);
        commands.put("consume", this::consume);
        commands.put("end", args -> ended.add(args.text("name")));
    }

    private static PulsarClient clientOf(Args args) throws Exception {
        ClientBuilder builder = PulsarClient.builder().serviceUrl(args.text("serviceUrl")).ioThreads(Clients.IO_THREADS);
        if (args.has("token")) {
            builder.authentication(AuthenticationFactory.token(args.text("token")));
        }
        return builder.operationTimeout((int) args.number("timeoutMs", 30_000), TimeUnit.MILLISECONDS).build();
    }

    /** The padding is text of a few words, which LZ4 compresses to about a third. */
    private static byte[] valueOf(long number, int paddingBytes, Random random) {
        StringBuilder text = new StringBuilder().append(number);
        while (text.length() < paddingBytes) {
            text.append(' ').append(Long.toString(random.nextInt(200) * 0x9e3779b97f4aL, 36));
        }
        return text.toString().getBytes(StandardCharsets.UTF_8);
    }

    private Object produce(Args args) throws Exception {
        String batching = args.text("batching", "mixed");
        long first = args.number("first", 0);
        long end = first + args.number("count", Integer.MAX_VALUE);
        long keys = args.number("keys", 60);
        double rate = args.number("ratePerSecond", Integer.MAX_VALUE);
        int paddingBytes = (int) args.number("paddingBytes", 20);
        Random random = new Random(first);
        List<Long> stored = Collections.synchronizedList(new ArrayList<>());
        long[] storedAtMs = new long[2];
        try (PulsarClient client = clientOf(args)) {
            Schema<byte[]> schema = args.flag("hasSchema", false) ? Schema.AUTO_PRODUCE_BYTES(Schema.STRING) : Schema.BYTES;
            Producer<byte[]> producer = client.newProducer(schema)
                    .topic(args.text("topic"))
                    .hashingScheme(HashingScheme.valueOf(args.text("hash", "JavaStringHash")))
                    .compressionType(CompressionType.valueOf(args.text("compression", "none").toUpperCase()))
                    .enableBatching(!batching.equals("none"))
                    .batcherBuilder(batching.equals("byKey") ? BatcherBuilder.KEY_BASED : BatcherBuilder.DEFAULT)
                    .batchingMaxPublishDelay(args.number("batchDelayMs", 50), TimeUnit.MILLISECONDS)
                    .batchingMaxMessages((int) args.number("batchMessages", 1_000))
                    .sendTimeout((int) args.number("timeoutMs", 30_000), TimeUnit.MILLISECONDS)
                    .blockIfQueueFull(true)
                    .create();
            long begunAtNs = System.nanoTime();
            long next = first;
            for (; next < end && !ended.contains(args.text("name")); next++) {
                long number = next;
                TimeUnit.NANOSECONDS.sleep(begunAtNs + (long) ((number - first) * 1e9 / rate) - System.nanoTime());
                producer.newMessage()
                        .key(args.text("keyPrefix", "key-") + number * 7_919 % keys)
                        .value(valueOf(number, paddingBytes, random))
                        .sendAsync()
                        .thenRun(() -> {
                            stored.add(number);
                            storedAtMs[1] = System.currentTimeMillis();
                            storedAtMs[0] = storedAtMs[0] == 0 ? storedAtMs[1] : storedAtMs[0];
                        });
            }
            // A fenced producer never finishes its sends.
            CompletableFuture<Void> flushed = producer.flushAsync().exceptionally(failure -> null);
            (next < end ? flushed.completeOnTimeout(null, 200, TimeUnit.MILLISECONDS) : flushed).join();
            client.shutdown();
            return Map.of("next", next, "stored", List.copyOf(stored), "firstAtMs", storedAtMs[0], "lastAtMs", storedAtMs[1]);
        }
    }

    /** With `leavesEach`, every such message stays unacknowledged, and is not returned. */
    private Object consume(Args args) throws Exception {
        long leavesEach = args.number("leavesEach", 0);
        List<Received> received = new ArrayList<>();
        try (PulsarClient client = clientOf(args)) {
            List<Consumer<byte[]>> consumers = new ArrayList<>();
            for (int i = 0; i < args.number("consumers", 1); i++) {
                // All consumers join before the first one gets messages, so that no key changes its consumer.
                consumers.add(client.newConsumer()
                        .topic(args.text("topic"))
                        .subscriptionName(args.text("subscription"))
                        .subscriptionType(SubscriptionType.valueOf(args.text("type")))
                        .subscriptionInitialPosition(SubscriptionInitialPosition.Earliest)
                        .enableBatchIndexAcknowledgment(true)
                        .startPaused(true)
                        .subscribe());
            }
            consumers.forEach(Consumer::resume);
            long count = args.number("count", Long.MAX_VALUE);
            long lastAtMs = System.currentTimeMillis();
            for (int turn = 0, misses = 0; received.size() < count && !ended.contains(args.text("name")); turn++) {
                int index = turn % consumers.size();
                Message<byte[]> message = consumers.get(index).receive(0, TimeUnit.MILLISECONDS);
                if (message == null) {
                    if (++misses % consumers.size() == 0) {
                        Thread.sleep(10);
                    }
                    long quietMs = received.size() < args.number("atLeast", 0) ? 60_000 : args.number("quietMs", Long.MAX_VALUE);
                    if (System.currentTimeMillis() - lastAtMs > quietMs) {
                        break;
                    }
                    continue;
                }
                misses = 0;
                lastAtMs = System.currentTimeMillis();
                long number = Long.parseLong(new String(message.getValue(), StandardCharsets.UTF_8).split(" ")[0]);
                if (leavesEach > 0 && number % leavesEach == 0) {
                    continue;
                }
                received.add(new Received(number, message.getKey(), TopicName.getPartitionIndex(message.getTopicName()), index));
                if (args.flag("acknowledge", true)) {
                    consumers.get(index).acknowledge(message);
                }
            }
            for (Consumer<byte[]> consumer : consumers) {
                consumer.close();
            }
        }
        return received;
    }
}
