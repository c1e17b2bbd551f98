package isthmus.pulsar;

import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.SplittableRandom;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.LockSupport;
import org.apache.pulsar.client.api.v5.async.AsyncMessageBuilder;

/** Sends many generated messages, which are the same for the same seed. */
final class Generator {
    /** The most sends without an answer. */
    private static final int PENDING = 2000;
    /** The client fails a send after 30 s. A send that has no result after this time never gets one. */
    private static final int FORGOTTEN_SECONDS = 75;
    private static final String FORGOTTEN = "the client has forgotten the send";

    private final Producers producers;
    private final Tallies tallies;

    Generator(Producers producers, Tallies tallies) {
        this.producers = producers;
        this.tallies = tallies;
    }

    void register(Map<String, Main.Command> commands) {
        commands.put("generate", this::generate);
    }

    private static final class Sent {
        final Tallies.Item item;
        final String key;
        final byte[] value;
        volatile Throwable error;
        /** Null unless the send waits for its result. */
        volatile CompletableFuture<?> result;

        Sent(String cluster, String key, byte[] value) {
            this.item = Tallies.Item.sent(cluster, key, value);
            this.key = key;
            this.value = value;
        }

        /**
         * The client of Pulsar 5.0.1 fails to send a message if its segment is sealed while the producer of
         * that segment connects. It can also add the message to a batch of the closed producer, which is never
         * sent and never times out. The application then has to send the message again.
         */
        boolean isGivenUp() {
            String text = String.valueOf(error);
            return text.contains("producer has been closed") || text.contains("Topic was already terminated")
                    || text.contains(FORGOTTEN);
        }
    }

    /** Sends messages at full speed or at a rate, and waits for all answers. Stored messages are added to a tally. */
    private Object generate(Args args) throws Exception {
        Producers.Open open = producers.get(args);
        Messages messages = new Messages(args);
        long count = args.number("count");
        long nanosEach = args.has("ratePerSecond") ? 1_000_000_000L / args.number("ratePerSecond") : 0;
        Semaphore free = new Semaphore(PENDING);
        List<Sent> all = new ArrayList<>();
        long begun = System.nanoTime();
        for (long i = 0; i < count; i++) {
            LockSupport.parkNanos(begun + i * nanosEach - System.nanoTime());
            Sent sent = messages.next(i, open.cluster());
            all.add(sent);
            send(open, sent, free);
        }
        waitForAll(open, all, free);
        List<Sent> givenUp = all.stream().filter(Sent::isGivenUp).toList();
        if (!givenUp.isEmpty()) {
            all.removeAll(givenUp);
            all.addAll(givenUp);
            for (Sent sent : givenUp) {
                send(open, sent, free);
            }
            waitForAll(open, givenUp, free);
        }
        long ms = (System.nanoTime() - begun) / 1_000_000;
        List<Tallies.Item> stored = all.stream().filter(sent -> sent.error == null).map(sent -> sent.item).toList();
        if (args.has("tally")) {
            tallies.of(args.text("tally")).addAll(stored);
        }
        List<Throwable> errors = all.stream().map(sent -> sent.error).filter(Objects::nonNull).toList();
        String error = errors.isEmpty() ? "" : errors.get(0).toString();
        return Map.of("stored", stored.size(), "failed", errors.size(), "error", error, "ms", ms);
    }

    private static void send(Producers.Open open, Sent sent, Semaphore free) throws InterruptedException {
        free.acquire();
        AsyncMessageBuilder<Object> message = open.producer().async().newMessage().value(sent.value);
        if (sent.key != null) {
            message.key(sent.key);
        }
        CompletableFuture<?> result = message.send();
        sent.result = result;
        result.whenComplete((id, error) -> {
            sent.result = null;
            sent.error = error;
            free.release();
        });
    }

    private static void waitForAll(Producers.Open open, List<Sent> all, Semaphore free) throws InterruptedException {
        open.producer().async().flush();
        while (!free.tryAcquire(PENDING, FORGOTTEN_SECONDS, TimeUnit.SECONDS)) {
            all.stream().map(sent -> sent.result).filter(Objects::nonNull)
                    .forEach(result -> result.completeExceptionally(new IllegalStateException(FORGOTTEN)));
        }
        free.release(PENDING);
    }

    /** Creates the messages of one call. */
    private static final class Messages {
        private final SplittableRandom random;
        private final String name;
        private final String keyPrefix;
        private final int keys;
        private final int minBytes;
        private final int maxBytes;
        private final int unkeyedPercent;
        private final boolean compressible;

        Messages(Args args) {
            long seed = args.number("seed");
            random = new SplittableRandom(seed);
            name = args.text("name", "s" + seed);
            keyPrefix = args.text("keyPrefix", "k");
            keys = (int) args.number("keys", 100);
            minBytes = (int) args.number("minBytes", 20);
            maxBytes = (int) args.number("maxBytes", Math.max(minBytes, 200));
            unkeyedPercent = (int) args.number("unkeyedPercent", 0);
            compressible = args.flag("compressible", true);
        }

        Sent next(long i, String cluster) {
            String key = random.nextInt(100) < unkeyedPercent ? null : keyPrefix + random.nextInt(keys);
            return new Sent(cluster, key, value(i));
        }

        /** A value that starts with a text unique in the test, followed by letters or random bytes. */
        private byte[] value(long i) {
            byte[] head = (name + "-" + i + " ").getBytes(StandardCharsets.UTF_8);
            int length = Math.max(head.length, random.nextInt(minBytes, maxBytes + 1));
            byte[] value = new byte[length];
            random.nextBytes(value);
            for (int at = 0; compressible && at < length; at++) {
                value[at] = (byte) ('a' + (value[at] & 3));
            }
            System.arraycopy(head, 0, value, 0, head.length);
            return value;
        }
    }
}
