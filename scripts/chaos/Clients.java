import java.io.BufferedOutputStream;
import java.io.BufferedReader;
import java.io.FileDescriptor;
import java.io.FileOutputStream;
import java.io.InputStreamReader;
import java.io.PrintStream;
import java.lang.reflect.Method;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.Map;
import java.util.Set;
import java.util.SplittableRandom;
import java.util.concurrent.Callable;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;
import java.util.zip.CRC32;
import org.apache.pulsar.client.api.MessageIdAdv;
import org.apache.pulsar.client.api.Reader;
import org.apache.pulsar.client.api.v5.Message;
import org.apache.pulsar.client.api.v5.MessageId;
import org.apache.pulsar.client.api.v5.Producer;
import org.apache.pulsar.client.api.v5.PulsarClient;
import org.apache.pulsar.client.api.v5.StreamConsumer;
import org.apache.pulsar.client.api.v5.config.BackoffPolicy;
import org.apache.pulsar.client.api.v5.config.BatchingPolicy;
import org.apache.pulsar.client.api.v5.config.CompressionPolicy;
import org.apache.pulsar.client.api.v5.config.CompressionType;
import org.apache.pulsar.client.api.v5.config.ConnectionPolicy;
import org.apache.pulsar.client.api.v5.config.SubscriptionInitialPosition;
import org.apache.pulsar.client.api.v5.schema.Schema;
import org.apache.pulsar.client.impl.MessageIdImpl;
import org.apache.pulsar.client.impl.PulsarClientImpl;
import org.apache.pulsar.client.impl.conf.ReaderConfigurationData;

/**
 * The applications of a fault run, on Pulsar's own clients. Reads commands from standard input, as {@code NUMBER COMMAND
 * CLUSTER ARGUMENT...}, and answers each with {@code done NUMBER}. All other output is the history; history.ts has its format.
 * The clients retry until they succeed, because brokers are often down.
 */
public final class Clients {
    private static final PrintStream OUT =
            new PrintStream(new BufferedOutputStream(new FileOutputStream(FileDescriptor.out), 1 << 16));
    private static final Map<String, Cluster> CLUSTERS = new ConcurrentHashMap<>();
    /** By cluster. These outlast its clients, which are opened again after a restore. */
    private static final Map<String, Long> WRITTEN = new ConcurrentHashMap<>();
    private static final Set<String> STOPPED = ConcurrentHashMap.newKeySet();

    /** Messages use the keys in turn. The last key stands for a message without a key. */
    private static final int KEYS = 101;
    private static final int MAX_PENDING = 5_000;
    private static final Duration MAX_BACKOFF = Duration.ofSeconds(2);
    /** A consumer that gets no message for this long subscribes again, as the watchdog of an application would make it. */
    private static final long MAX_SILENCE_MS = 30_000;
    /** After an unload, a broker of 5.0.1 never opens a reader at {@code MessageId.earliest} on an empty sealed segment. */
    private static final MessageIdImpl BEFORE_FIRST = new MessageIdImpl(0, -1, -1);

    public static void main(String[] args) throws Exception {
        System.setOut(System.err);
        start(() -> {
            while (true) {
                Thread.sleep(100);
                OUT.flush();
            }
        });
        BufferedReader input = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
        for (String line = input.readLine(); line != null; line = input.readLine()) {
            String[] words = line.split(" ");
            start(() -> {
                run(words);
                OUT.println("done " + words[0]);
                return null;
            });
        }
        System.exit(0);
    }

    private static void run(String[] words) throws Exception {
        Cluster cluster = CLUSTERS.get(words[2]);
        switch (words[1]) {
            case "open" -> CLUSTERS.put(words[2], new Cluster(words[2], words[3], words[4], words[5]));
            case "close" -> cluster.close();
            case "write" -> write(words[2], Integer.parseInt(words[3]));
            case "stopWriting" -> STOPPED.add(words[2]);
            case "writeEachKey" -> cluster.writeEachKey();
            case "read" -> cluster.read(words[3], words[4]);
            case "consume" -> cluster.consume(words[3]);
            case "stopConsuming" -> cluster.stopConsuming(words[3]);
            default -> throw new IllegalArgumentException("there is no command " + words[1]);
        }
    }

    /** Writes at this rate until it is stopped. A slow machine lowers the rate. */
    private static void write(String name, int perSecond) throws Exception {
        for (long step = 0; !STOPPED.contains(name); step++) {
            for (long i = step * perSecond / 20; i < (step + 1) * perSecond / 20; i++) {
                CLUSTERS.get(name).send();
            }
            Thread.sleep(50 - System.currentTimeMillis() % 50);
        }
        CLUSTERS.get(name).waitForAnswers();
    }

    private static final class Cluster {
        private final String name;
        private final String topic;
        private final CompressionType compression;
        private final PulsarClient client;
        private final PulsarClientImpl segmentClient;
        private final Map<String, Reader<byte[]>> readers = new ConcurrentHashMap<>();
        private final Map<String, Consumption> consumptions = new ConcurrentHashMap<>();
        private final Semaphore free = new Semaphore(MAX_PENDING);
        private final SplittableRandom random = new SplittableRandom(1);
        private Producer<byte[]> producer;
        private volatile boolean isClosing;
        private volatile boolean isClosed;

        Cluster(String name, String serviceUrl, String topic, String compression) throws Exception {
            this.name = name;
            this.topic = topic;
            this.compression = CompressionType.valueOf(compression);
            BackoffPolicy backoff = BackoffPolicy.exponential(Duration.ofMillis(100), MAX_BACKOFF);
            client = PulsarClient.builder()
                    .serviceUrl(serviceUrl)
                    .connectionPolicy(ConnectionPolicy.builder().connectionBackoff(backoff).build())
                    .build();
            segmentClient = (PulsarClientImpl) org.apache.pulsar.client.api.PulsarClient.builder()
                    .serviceUrl(serviceUrl)
                    .maxBackoffInterval(MAX_BACKOFF.toMillis(), TimeUnit.MILLISECONDS)
                    .build();
            producer = openProducer();
        }

        private Producer<byte[]> openProducer() throws Exception {
            return retry(() -> client.newProducer(Schema.bytes())
                    .topic(topic)
                    .compressionPolicy(CompressionPolicy.of(compression))
                    .batchingPolicy(BatchingPolicy.builder().enabled(true).maxPublishDelay(Duration.ofMillis(100)).build())
                    .create());
        }

        /** Ends all clients of the cluster. Their threads then write no more history. */
        void close() throws Exception {
            isClosing = true;
            waitForAnswers();
            isClosed = true;
            consumptions.values().forEach(consumption -> consumption.isStopped = true);
            client.shutdown();
            segmentClient.shutdown();
        }

        /** Uses a new producer, because the old one may not have recovered from the faults. */
        void writeEachKey() throws Exception {
            producer = openProducer();
            for (int i = 0; i < KEYS; i++) {
                send();
            }
            waitForAnswers();
        }

        private void waitForAnswers() throws Exception {
            if (free.tryAcquire(MAX_PENDING, 60, TimeUnit.SECONDS)) {
                free.release(MAX_PENDING);
            }
        }

        /** A failed send is not repeated. The broker may have stored its message or not. */
        private void send() {
            if (isClosing || !free.tryAcquire()) {
                return;
            }
            long number = WRITTEN.merge(name, 1L, Long::sum) - 1;
            StringBuilder text = new StringBuilder(name + "-" + number + " " + System.currentTimeMillis() + " ");
            random.ints(random.nextInt(200), 'a', 'e').forEach(text::appendCodePoint);
            byte[] value = text.toString().getBytes(StandardCharsets.UTF_8);
            String key = number % KEYS == KEYS - 1 ? null : "k" + number % KEYS;
            var message = producer.async().newMessage().value(value);
            (key == null ? message : message.key(key)).send().whenComplete((id, error) -> {
                if (error == null) {
                    log("sent", value, key, null, id);
                } else if (number % 100 == 0) {
                    System.err.println("a send failed on " + name + ": " + error);
                }
                free.release();
            });
        }

        /** Reads a segment from its first message, and goes on with new ones. Replaces an earlier reader of the segment. */
        void read(String segmentId, String segmentTopic) throws Exception {
            Reader<byte[]> reader = retry(() -> {
                if (isClosed) {
                    return null;
                }
                ReaderConfigurationData<byte[]> settings = new ReaderConfigurationData<>();
                settings.setTopicName(segmentTopic);
                settings.setStartMessageId(BEFORE_FIRST);
                settings.setReaderListener((ignored, message) -> log("stored", message.getData(), message.getKey(),
                        message.getReplicatedFrom(), segmentId, (MessageIdAdv) message.getMessageId()));
                return segmentClient.createSegmentReaderAsync(settings, org.apache.pulsar.client.api.Schema.BYTES).get();
            });
            Reader<byte[]> earlier = reader == null ? null : readers.put(segmentId, reader);
            if (earlier != null) {
                earlier.closeAsync();
            }
        }

        void consume(String subscription) {
            consumptions.put(subscription, new Consumption(subscription));
        }

        void stopConsuming(String subscription) throws InterruptedException {
            Consumption consumption = consumptions.remove(subscription);
            consumption.isStopped = true;
            consumption.thread.join();
        }

        /** A stream consumer that acknowledges each message after it has written it to the history. */
        private final class Consumption {
            final Thread thread;
            volatile boolean isStopped;

            Consumption(String subscription) {
                thread = start(() -> retry(() -> {
                    while (!isStopped) {
                        consumeUntilSilence(subscription);
                    }
                    return null;
                }));
            }

            private void consumeUntilSilence(String subscription) throws Exception {
                try (StreamConsumer<byte[]> consumer = client.newStreamConsumer(Schema.bytes())
                        .topic(topic)
                        .subscriptionName(subscription)
                        .subscriptionInitialPosition(SubscriptionInitialPosition.EARLIEST)
                        .subscribe()) {
                    long lastMs = System.currentTimeMillis();
                    while (!isStopped && System.currentTimeMillis() - lastMs < MAX_SILENCE_MS) {
                        Message<byte[]> message = consumer.receive(Duration.ofMillis(200));
                        if (message != null) {
                            lastMs = System.currentTimeMillis();
                            log(subscription, message.data(), message.key().orElse(null),
                                    message.replicatedFrom().orElse(null), message.id());
                            // A closed cluster writes no history, so its consumer must get the message again.
                            if (!isClosed) {
                                consumer.acknowledgeCumulative(message.id());
                            }
                        }
                    }
                }
            }
        }

        private void log(String type, byte[] value, String key, String from, MessageId id) {
            log(type, value, key, from, hidden(id, "segmentId").toString(), (MessageIdAdv) hidden(id, "v4MessageId"));
        }

        private void log(String type, byte[] value, String key, String from, String segmentId, MessageIdAdv at) {
            if (isClosed) {
                return;
            }
            // The added blanks give a damaged value its three parts too, so that the judge sees it.
            String[] parts = (new String(value, StandardCharsets.UTF_8).replaceAll("[^ -~]", "?") + "  ").split(" ", 3);
            CRC32 checksum = new CRC32();
            checksum.update(value);
            OUT.println(type + " " + name + " " + System.currentTimeMillis() + " " + parts[0] + " " + parts[1] + " "
                    + (key == null ? "" : key) + " " + checksum.getValue() + " " + (from == null ? "" : from) + " "
                    + segmentId + " " + at.getLedgerId() + " " + at.getEntryId() + " " + Math.max(0, at.getBatchIndex()));
        }
    }

    private static final Map<String, Method> METHODS = new ConcurrentHashMap<>();

    /** Calls a method of a message id that the client for scalable topics does not publish. */
    private static Object hidden(MessageId id, String name) {
        try {
            Method method = METHODS.get(name);
            if (method == null) {
                method = id.getClass().getDeclaredMethod(name);
                method.setAccessible(true);
                METHODS.put(name, method);
            }
            return method.invoke(id);
        } catch (ReflectiveOperationException error) {
            throw new IllegalStateException(error);
        }
    }

    private static <T> T retry(Callable<T> attempt) throws InterruptedException {
        while (true) {
            try {
                return attempt.call();
            } catch (Exception error) {
                System.err.println(java.time.LocalTime.now() + " trying again after " + error);
                Thread.sleep(1_000);
            }
        }
    }

    /** Runs work in a thread. An exception is a defect of this program, and ends it. */
    private static Thread start(Callable<?> work) {
        return Thread.ofPlatform().daemon().start(() -> {
            try {
                work.call();
            } catch (Throwable error) {
                error.printStackTrace();
                System.exit(1);
            }
        });
    }
}
