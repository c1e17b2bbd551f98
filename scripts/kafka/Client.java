import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.util.*;
import java.util.concurrent.Future;
import java.util.concurrent.locks.LockSupport;
import org.apache.kafka.clients.admin.*;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.*;
import org.apache.kafka.common.serialization.StringSerializer;

/** Kafka's own producer and administrator. It answers each line of its input with "ok RESULT" or "error REASON". */
public class Client {
  static String brokers;
  static Admin admin;
  /** By topic and kind. A producer knows the partitions that its topic had at the first send. */
  static final Map<String, KafkaProducer<String, String>> producers = new HashMap<>();

  public static void main(String[] args) throws Exception {
    brokers = args[0];
    admin = Admin.create(Map.of("bootstrap.servers", brokers));
    var input = new BufferedReader(new InputStreamReader(System.in));
    for (String line; (line = input.readLine()) != null; ) {
      var words = line.split(" ");
      var options = new HashMap<String, String>();
      for (int i = 2; i < words.length; i++) options.put(words[i].split("=")[0], words[i].split("=")[1]);
      try {
        System.out.println("ok " + run(words[0], words[1], options));
      } catch (Exception error) {
        System.out.println("error " + error.toString().replace('\n', ' '));
      }
    }
    System.exit(0);
  }

  static Object run(String command, String topic, Map<String, String> options) throws Exception {
    var first = new TopicPartition(topic, 0);
    switch (command) {
      case "create" -> {
        var replicas = options.get("replicas");
        var made = replicas == null
            ? new NewTopic(topic, number(options, "partitions"), (short) 1)
            : new NewTopic(topic, Map.of(0, Arrays.stream(replicas.split(",")).map(Integer::valueOf).toList()));
        admin.createTopics(List.of(made)).all().get();
        awaitLeaders(topic, replicas == null ? number(options, "partitions") : 1);
      }
      case "grow" -> {
        admin.createPartitions(Map.of(topic, NewPartitions.increaseTo(number(options, "partitions")))).all().get();
        awaitLeaders(topic, number(options, "partitions"));
      }
      case "delete" -> admin.deleteTopics(List.of(topic)).all().get();
      case "expire" -> {
        // An administrator remembers the leader of a partition, and waits for it even if it is dead.
        try (var fresh = Admin.create(Map.of("bootstrap.servers", brokers))) {
          fresh.deleteRecords(Map.of(first, RecordsToDelete.beforeOffset(number(options, "before")))).all().get();
        }
      }
      case "elect" -> admin.electLeaders(ElectionType.valueOf(options.get("type")), Set.of(first)).all().get();
      case "leader" -> {
        var partition = admin.describeTopics(List.of(topic)).allTopicNames().get().get(topic).partitions().get(0);
        return (partition.leader() == null ? -1 : partition.leader().id()) + " " + partition.isr().size();
      }
      case "commit" -> producerOf(topic, true).commitTransaction();
      case "send" -> send(topic, options);
      default -> throw new IllegalArgumentException(command + " is no command");
    }
    return "";
  }

  /** The value of a record is its id, the time of the send in microseconds, and padding. */
  static void send(String topic, Map<String, String> options) throws Exception {
    var transaction = options.get("transaction");
    var producer = producerOf(topic, transaction != null);
    if (transaction != null) producer.beginTransaction();
    var padding = (options.containsKey("poison") ? "\0" : "x").repeat(number(options, "bytes"));
    int firstId = number(options, "first"), count = number(options, "count"), keys = number(options, "keys");
    long gapNs = options.containsKey("rate") ? 1_000_000_000L / number(options, "rate") : 0, startNs = System.nanoTime();
    Integer partition = options.containsKey("partition") ? number(options, "partition") : null;
    var sent = new ArrayList<Future<RecordMetadata>>();
    for (int i = 0; i < count; i++) {
      while (System.nanoTime() < startNs + i * gapNs) LockSupport.parkNanos(startNs + i * gapNs - System.nanoTime());
      var now = java.time.Instant.now();
      var value = (firstId + i) + " " + (now.getEpochSecond() * 1_000_000 + now.getNano() / 1_000) + " " + padding;
      sent.add(producer.send(new ProducerRecord<>(topic, partition, keys == 0 ? null : "key-" + (firstId + i) % keys, value)));
    }
    producer.flush();
    for (var one : sent) one.get();
    if ("commit".equals(transaction)) producer.commitTransaction();
    if ("abort".equals(transaction)) producer.abortTransaction();
  }

  static KafkaProducer<String, String> producerOf(String topic, boolean hasTransactions) {
    return producers.computeIfAbsent(topic + " " + hasTransactions, name -> {
      var settings = new HashMap<String, Object>(Map.of("bootstrap.servers", brokers, "buffer.memory", 128 << 20));
      if (hasTransactions) settings.put("transactional.id", topic);
      var producer = new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer());
      if (hasTransactions) producer.initTransactions();
      return producer;
    });
  }

  /** Waits until each partition answers, and closes the producers that do not know them all. */
  static void awaitLeaders(String topic, int partitions) throws Exception {
    for (var kind : List.of(" true", " false")) Optional.ofNullable(producers.remove(topic + kind)).ifPresent(Producer::close);
    var ends = new HashMap<TopicPartition, OffsetSpec>();
    for (int i = 0; i < partitions; i++) ends.put(new TopicPartition(topic, i), OffsetSpec.latest());
    for (int attempt = 0; ; attempt++) {
      try {
        admin.listOffsets(ends).all().get();
        return;
      } catch (Exception error) {
        if (attempt == 20) throw error;
        Thread.sleep(250);
      }
    }
  }

  static int number(Map<String, String> options, String name) {
    return Integer.parseInt(options.get(name));
  }
}
