import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.io.PrintStream;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import org.apache.pulsar.client.api.CompressionType;
import org.apache.pulsar.client.api.PulsarClient;
import org.apache.pulsar.client.api.Schema;
import org.apache.pulsar.client.api.SubscriptionInitialPosition;
import org.apache.pulsar.client.api.SubscriptionType;
import org.apache.pulsar.common.schema.SchemaInfo;
import org.apache.pulsar.common.schema.SchemaType;

/** The application of the repair story, on the client of Pulsar 4.0. It answers each line of JSON with one. See orders.ts. */
public final class Orders {
    /** The first field names the version, so a message that is decoded with another version shows that. */
    private static final String DEFINITION = """
            {"type": "record", "name": "Order", "fields": [{"name": "%s", "type": "string", "default": ""},
             {"name": "number", "type": "long"}, {"name": "padding", "type": "string"}]}""";

    public static void main(String[] arguments) throws Exception {
        PrintStream answers = System.out;
        System.setOut(System.err);
        var json = new ObjectMapper();
        var lines = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
        for (String line; (line = lines.readLine()) != null; ) {
            JsonNode call = json.readTree(line);
            // With more I/O threads, the close of a consumer can overtake its acknowledgements.
            var builder = PulsarClient.builder().serviceUrl(call.get("serviceUrl").asText()).ioThreads(1);
            try (PulsarClient client = builder.enableTransaction(call.has("transaction")).build()) {
                answers.println(json.writeValueAsString(call.has("subscription") ? consume(client, call) : produce(client, call)));
            } catch (Exception failure) {
                failure.printStackTrace();
                System.exit(1);
            }
        }
        System.exit(0);
    }

    private static long produce(PulsarClient client, JsonNode call) throws Exception {
        String version = call.get("version").asText();
        boolean isChunked = call.path("isChunked").asBoolean();
        byte[] definition = DEFINITION.formatted(version).getBytes(StandardCharsets.UTF_8);
        var schema = Schema.generic(
                SchemaInfo.builder().name("Order").type(SchemaType.AVRO).schema(definition).properties(Map.of()).build());
        var builder = client.newProducer(schema)
                .topic(call.get("topic").asText())
                .producerName("shop")
                .enableBatching(call.path("isBatched").asBoolean())
                .batchingMaxMessages(10)
                .batchingMaxPublishDelay(1, TimeUnit.SECONDS)
                .compressionType(isChunked ? CompressionType.NONE : CompressionType.LZ4)
                .enableChunking(isChunked)
                .chunkMaxMessageSize(10_000);
        if (call.path("isEncrypted").asBoolean()) {
            builder.addEncryptionKey("orders").defaultCryptoKeyReader(call.get("publicKey").asText());
        }
        try (var producer = builder.create()) {
            var transaction = call.has("transaction") ? client.newTransaction().build().get() : null;
            List<CompletableFuture<?>> sends = new ArrayList<>();
            long first = call.get("first").asLong();
            for (long number = first; number < first + call.get("count").asLong(); number++) {
                var order = schema.newRecordBuilder().set(version, "").set("number", number);
                var message = transaction == null ? producer.newMessage() : producer.newMessage(transaction);
                if (call.has("delaySeconds")) {
                    message.deliverAfter(call.get("delaySeconds").asLong(), TimeUnit.SECONDS);
                }
                if (call.path("isLocal").asBoolean()) {
                    message.disableReplication();
                }
                message.value(order.set("padding", "x".repeat(isChunked ? 35_000 : 20)).build());
                sends.add(message.key("key-" + number % 7).sendAsync());
            }
            producer.flush();
            sends.forEach(CompletableFuture::join);
            if (transaction != null) {
                (call.get("transaction").asText().equals("commit") ? transaction.commit() : transaction.abort()).get();
            }
            return producer.getLastSequenceId();
        }
    }

    private static List<String> consume(PulsarClient client, JsonNode call) throws Exception {
        List<String> received = new ArrayList<>();
        int count = call.get("count").asInt();
        try (var consumer = client.newConsumer(Schema.AUTO_CONSUME())
                .topic(call.get("topic").asText())
                .subscriptionName(call.get("subscription").asText())
                .subscriptionType(SubscriptionType.Shared)
                .subscriptionInitialPosition(SubscriptionInitialPosition.Earliest)
                .defaultCryptoKeyReader(call.get("privateKey").asText())
                .subscribe()) {
            while (received.size() < count || call.path("drains").asBoolean()) {
                var message = consumer.receive(received.size() < count ? 30 : 2, TimeUnit.SECONDS);
                if (message == null) {
                    break;
                }
                var order = message.getValue();
                received.add(order.getField("number") + " " + order.getFields().get(0).getName());
                consumer.acknowledge(message);
            }
        }
        return received;
    }
}
