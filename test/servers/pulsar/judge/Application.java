import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import com.fasterxml.jackson.databind.node.ObjectNode;
import java.io.BufferedReader;
import java.io.FileDescriptor;
import java.io.FileOutputStream;
import java.io.InputStreamReader;
import java.io.PrintStream;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.security.MessageDigest;
import java.util.*;
import java.util.concurrent.*;
import org.apache.pulsar.client.api.*;
import org.apache.pulsar.client.api.schema.*;
import org.apache.pulsar.client.api.transaction.Transaction;
import org.apache.pulsar.common.schema.*;

/** The judge's application with the Java client. application.ts describes the commands, and program.ts their form. */
@SuppressWarnings({"unchecked", "rawtypes"})
public class Application {
    static final ObjectMapper JSON = new ObjectMapper();
    static final TimeUnit MS = TimeUnit.MILLISECONDS;
    static final Map<String, PulsarClient> clients = new HashMap<>();
    static final Map<String, Transaction> transactions = new HashMap<>();
    static final Map<String, Sender> senders = new ConcurrentHashMap<>();
    static final Map<String, Listener> listeners = new ConcurrentHashMap<>();

    record Listener(Consumer<byte[]> consumer, Queue<Object> heard) {}

    record Sender(PulsarClient client, Producer<Object> producer, Schema<Object> schema) {}

    interface Next {
        Message<Object> within(int ms) throws Exception;
    }

    interface Handler {
        void handle(Message<Object> message, String label) throws Exception;
    }

    public static void main(String[] args) throws Exception {
        PrintStream answers = new PrintStream(new FileOutputStream(FileDescriptor.out), true, StandardCharsets.UTF_8);
        System.setOut(System.err);
        BufferedReader input = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
        for (String line = input.readLine(); line != null; line = input.readLine()) {
            JsonNode call = JSON.readTree(line);
            new Thread(() -> answers.println(answer(call))).start();
        }
        Runtime.getRuntime().halt(0);
    }

    static JsonNode answer(JsonNode call) {
        ObjectNode answer = JSON.createObjectNode().put("id", call.get("id").asInt());
        try {
            return answer.set("result", JSON.valueToTree(switch (call.get("do").asText()) {
                case "open" -> open(call);
                case "send" -> send(call);
                case "close" -> close(call);
                case "consume" -> consume(call);
                case "listen" -> listen(call);
                case "leave" -> leave(call);
                case "replay" -> replay(call);
                case "table" -> table(call);
                case "commit" -> transaction(call).commit().get();
                case "abort" -> transaction(call).abort().get();
                default -> throw new IllegalArgumentException("no command " + call.get("do"));
            }));
        } catch (Throwable thrown) {
            Throwable cause = thrown instanceof ExecutionException ? thrown.getCause() : thrown;
            return answer.put("error", cause.getClass().getSimpleName()).put("text", String.valueOf(cause.getMessage()));
        }
    }

    static PulsarClient connect(JsonNode call) throws Exception {
        ClientBuilder builder = PulsarClient.builder().serviceUrl(call.get("serviceUrl").asText());
        if (call.has("token")) builder.authentication(AuthenticationFactory.token(call.get("token").asText()));
        return builder.enableTransaction(call.has("transaction"))
                .operationTimeout(call.path("timeoutMs").asInt(30_000), MS)
                .maxBackoffInterval(2, TimeUnit.SECONDS)
                .build();
    }

    static synchronized PulsarClient shared(JsonNode call) throws Exception {
        String key = call.get("serviceUrl") + " " + call.get("token") + call.get("timeoutMs") + call.has("transaction");
        if (!clients.containsKey(key)) clients.put(key, connect(call));
        return clients.get(key);
    }

    static synchronized Transaction transaction(JsonNode call) throws Exception {
        if (!call.has("transaction")) return null;
        String name = call.get("transaction").asText();
        if (!transactions.containsKey(name)) {
            transactions.put(name, shared(call).newTransaction().withTransactionTimeout(10, TimeUnit.MINUTES).build().get());
        }
        return transactions.get(name);
    }

    static Schema<Object> schemaOf(JsonNode call) {
        JsonNode schema = call.path("schema");
        if (!schema.isObject()) return (Schema) (schema.isTextual() ? Schema.STRING : Schema.BYTES);
        byte[] definition = schema.toString().getBytes(StandardCharsets.UTF_8);
        return (Schema) Schema.generic(
                SchemaInfo.builder().name("").type(SchemaType.AVRO).schema(definition).properties(Map.of()).build());
    }

    /** Each producer has its own client, because a broker closes the whole connection of a fenced producer. */
    static Object open(JsonNode call) throws Exception {
        PulsarClient client = connect(call);
        try {
            Schema<Object> schema = schemaOf(call);
            ProducerBuilder<Object> builder = client.newProducer(schema)
                    .topic(call.get("topic").asText())
                    .accessMode(ProducerAccessMode.valueOf(call.path("access").asText("Shared")))
                    .enableBatching(call.has("batchMessages"))
                    .batchingMaxMessages(call.path("batchMessages").asInt(1))
                    .batchingMaxPublishDelay(1, TimeUnit.SECONDS)
                    .sendTimeout(call.has("transaction") ? 0 : call.path("timeoutMs").asInt(30_000), MS)
                    .blockIfQueueFull(true);
            if (call.has("name")) builder.producerName(call.get("name").asText());
            if (call.has("chunkBytes")) builder.enableChunking(true).chunkMaxMessageSize(call.get("chunkBytes").asInt());
            Producer<Object> producer = builder.create();
            senders.put(call.get("producer").asText(), new Sender(client, producer, schema));
            return producer.getLastSequenceId();
        } catch (Exception failure) {
            client.shutdown();
            throw failure;
        }
    }

    static Object send(JsonNode call) throws Exception {
        Sender sender = senders.get(call.get("producer").asText());
        Transaction transaction = transaction(call);
        List<CompletableFuture<MessageId>> sends = new ArrayList<>();
        for (JsonNode one : call.get("messages")) {
            TypedMessageBuilder<Object> message =
                    transaction == null ? sender.producer.newMessage() : sender.producer.newMessage(transaction);
            if (one.has("key")) message.key(one.get("key").asText());
            if (one.has("eventTimeMs")) message.eventTime(one.get("eventTimeMs").asLong());
            if (one.has("sequenceId")) message.sequenceId(one.get("sequenceId").asLong());
            if (one.has("delayMs")) message.deliverAfter(one.get("delayMs").asLong(), MS);
            if (one.has("properties")) message.properties(JSON.convertValue(one.get("properties"), Map.class));
            sends.add(message.value(valueOf(one, sender.schema)).sendAsync());
        }
        sender.producer.flushAsync();
        for (CompletableFuture<MessageId> send : sends) send.get();
        return true;
    }

    static Object valueOf(JsonNode message, Schema<?> schema) {
        JsonNode value = message.get("value");
        if (value.isNull()) return null;
        if (value.isObject()) {
            GenericRecordBuilder record = ((GenericSchema<?>) schema).newRecordBuilder();
            ((Map<String, Object>) JSON.convertValue(value, Map.class)).forEach(record::set);
            return record.build();
        }
        String text = value.asText();
        int length = message.path("bytes").asInt();
        if (length > 0) text = (text + "|").repeat(length / (text.length() + 1) + 1).substring(0, length);
        return schema == Schema.STRING ? text : text.getBytes(StandardCharsets.UTF_8);
    }

    static Object close(JsonNode call) throws Exception {
        Sender sender = senders.remove(call.get("producer").asText());
        sender.producer.closeAsync().exceptionally(failure -> null).completeOnTimeout(null, 5, TimeUnit.SECONDS).get();
        sender.client.shutdown();
        return true;
    }

    static Object consume(JsonNode call) throws Exception {
        ConsumerBuilder<Object> builder = shared(call).newConsumer(schemaOf(call))
                .topic(call.get("topic").asText())
                .subscriptionName(call.get("subscription").asText())
                .subscriptionType(SubscriptionType.valueOf(call.get("type").asText()))
                .subscriptionInitialPosition(SubscriptionInitialPosition.valueOf(call.path("from").asText("Earliest")))
                .readCompacted(call.path("isCompacted").asBoolean())
                .enableRetry(call.has("retries"))
                .negativeAckRedeliveryDelay(100, MS)
                .enableBatchIndexAcknowledgment(true)
                .acknowledgmentGroupTime(0, MS)
                .isAckReceiptEnabled(true);
        if (call.has("properties")) builder.subscriptionProperties(JSON.convertValue(call.get("properties"), Map.class));
        if (call.has("maxRedeliveries")) {
            builder.deadLetterPolicy(DeadLetterPolicy.builder().maxRedeliverCount(call.get("maxRedeliveries").asInt()).build());
        }
        Transaction transaction = transaction(call);
        try (Consumer<Object> consumer = builder.subscribe()) {
            if (call.has("seekToMs")) consumer.seek(call.get("seekToMs").asLong());
            List<CompletableFuture<Void>> answers = new ArrayList<>();
            Object seen = collect(call, ms -> consumer.receive(ms, MS), (message, label) -> {
                if (lists(call, "retries", label)) consumer.reconsumeLater(message, call.path("retryDelayMs").asLong(1_000), MS);
                else if (lists(call, "rejects", label)) consumer.negativeAcknowledge(message);
                else if (!call.has("acknowledges") || lists(call, "acknowledges", label)) {
                    answers.add(consumer.acknowledgeAsync(message.getMessageId(), transaction));
                }
            });
            for (CompletableFuture<Void> answer : answers) answer.get(30, TimeUnit.SECONDS);
            return seen;
        }
    }

    static Object listen(JsonNode call) throws Exception {
        Queue<Object> heard = new ConcurrentLinkedQueue<>();
        Consumer<byte[]> consumer = shared(call).newConsumer()
                .topic(call.get("topic").asText())
                .subscriptionName(call.get("subscription").asText())
                .subscriptionType(SubscriptionType.valueOf(call.get("type").asText()))
                .subscriptionInitialPosition(SubscriptionInitialPosition.Earliest)
                .replicateSubscriptionState(call.path("isReplicated").asBoolean())
                .messageListener((own, message) -> {
                    String text = new String(message.getData(), StandardCharsets.UTF_8);
                    heard.add(Map.of("text", text, "atMs", System.currentTimeMillis()));
                    if (call.path("isCumulative").asBoolean()) own.acknowledgeCumulativeAsync(message);
                    else if (!lists(call, "leavesOpen", text)) own.acknowledgeAsync(message);
                })
                .subscribe();
        listeners.put(call.get("listener").asText(), new Listener(consumer, heard));
        return true;
    }

    static Object leave(JsonNode call) throws Exception {
        Listener listener = listeners.remove(call.get("listener").asText());
        listener.consumer.closeAsync().exceptionally(failure -> null).get();
        return listener.heard;
    }

    static boolean lists(JsonNode call, String list, String label) {
        for (JsonNode one : call.path(list)) if (one.asText().equals(label)) return true;
        return false;
    }

    static Object replay(JsonNode call) throws Exception {
        try (Reader<Object> reader = shared(call).newReader(schemaOf(call))
                .topic(call.get("topic").asText())
                .startMessageId(MessageId.earliest)
                .readCompacted(call.path("isCompacted").asBoolean())
                .create()) {
            if (call.has("seekToMs")) reader.seek(call.get("seekToMs").asLong());
            return collect(call, ms -> reader.readNext(ms, MS), (message, label) -> {});
        }
    }

    static Object table(JsonNode call) throws Exception {
        Map<String, Object> table = new TreeMap<>();
        try (TableView<Object> view =
                shared(call).newTableView(schemaOf(call)).topic(call.get("topic").asText()).createAsync().get(30, TimeUnit.SECONDS)) {
            for (Map.Entry<String, Object> entry : view.entrySet()) table.put(entry.getKey(), shown(entry.getValue()));
        }
        return table;
    }

    static Object collect(JsonNode call, Next next, Handler handler) throws Exception {
        List<Object> seen = new ArrayList<>();
        while (seen.size() < call.path("atMost").asInt(Integer.MAX_VALUE)) {
            Message<Object> message = next.within(call.get(seen.size() < call.get("atLeast").asInt() ? "patienceMs" : "quietMs").asInt());
            if (message == null) break;
            Object value = shown(message.getValue());
            byte[] version = message.getSchemaVersion();
            Map<String, Object> one = new HashMap<>();
            one.put("topic", message.getTopicName());
            one.put("key", message.getKey());
            one.put("value", value);
            one.put("properties", message.getProperties());
            one.put("eventTimeMs", message.getEventTime());
            one.put("schemaVersion", version == null || version.length < 8 ? null : ByteBuffer.wrap(version).getLong());
            one.put("publishedAtMs", message.getPublishTime());
            seen.add(one);
            handler.handle(message, String.valueOf(value instanceof Map<?, ?> record ? record.get("id") : value).split("\\|")[0]);
        }
        return seen;
    }

    static Object shown(Object value) throws Exception {
        if (value == null) return null;
        if (value instanceof GenericRecord record) {
            Map<String, Object> fields = new TreeMap<>();
            for (Field field : record.getFields()) fields.put(field.getName(), record.getField(field));
            return fields;
        }
        byte[] bytes = value instanceof byte[] given ? given : value.toString().getBytes(StandardCharsets.UTF_8);
        String text = new String(bytes, StandardCharsets.UTF_8);
        if (bytes.length <= 200) return text;
        String hash = HexFormat.of().formatHex(MessageDigest.getInstance("SHA-256").digest(bytes), 0, 8);
        return text.substring(0, 100).split("\\|")[0] + "|" + bytes.length + "|" + hash;
    }
}
