import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.*;
import java.util.concurrent.Future;
import java.util.concurrent.locks.LockSupport;
import org.apache.kafka.clients.admin.*;
import org.apache.kafka.clients.consumer.*;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.*;
import org.apache.kafka.common.acl.*;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.resource.*;
import org.apache.kafka.common.serialization.*;

/** Kafka's own producer, consumer and administrator. It answers each line of its input with "ok RESULT" or "error REASON". */
public class Client {
  static String brokers;
  static Admin admin;
  /** By topic and kind. A producer knows the partitions that its topic had at the first send. */
  static final Map<String, KafkaProducer<String, byte[]>> producers = new HashMap<>();
  static final Set<KafkaProducer<String, byte[]>> inTransaction = new HashSet<>();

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
    var chosen = new TopicPartition(topic, Integer.parseInt(options.getOrDefault("partition", "0")));
    switch (command) {
      case "create" -> create(topic, options);
      case "grow" -> {
        admin.createPartitions(Map.of(topic, NewPartitions.increaseTo(number(options, "partitions")))).all().get();
        awaitLeaders(topic, number(options, "partitions"));
      }
      case "delete" -> admin.deleteTopics(List.of(topic)).all().get();
      case "expire" -> {
        // An administrator remembers the leader of a partition, and waits for it even if it is dead.
        try (var fresh = Admin.create(Map.of("bootstrap.servers", brokers))) {
          fresh.deleteRecords(Map.of(chosen, RecordsToDelete.beforeOffset(number(options, "before")))).all().get();
        }
      }
      case "elect" -> admin.electLeaders(ElectionType.valueOf(options.get("type")), Set.of(chosen)).all().get();
      case "leader" -> {
        var partitions = admin.describeTopics(List.of(topic)).allTopicNames().get().get(topic).partitions();
        var partition = partitions.get(chosen.partition());
        return (partition.leader() == null ? -1 : partition.leader().id()) + " " + partition.isr().size();
      }
      case "move" -> {
        var replicas = Arrays.stream(options.get("to").split(",")).map(Integer::valueOf).toList();
        var move = Optional.of(new NewPartitionReassignment(replicas));
        admin.alterPartitionReassignments(Map.of(chosen, move)).all().get();
        while (!admin.listPartitionReassignments(Set.of(chosen)).reassignments().get().isEmpty()) Thread.sleep(100);
      }
      case "configure" -> {
        var changes = new ArrayList<AlterConfigOp>();
        options.forEach((key, to) ->
            changes.add(new AlterConfigOp(new ConfigEntry(key, to), AlterConfigOp.OpType.SET)));
        var resource = new ConfigResource(ConfigResource.Type.TOPIC, topic);
        admin.incrementalAlterConfigs(Map.of(resource, changes)).all().get();
      }
      case "commit", "abort" -> endTransaction(producerOf(topic, true, options), command);
      case "send" -> send(topic, options);
      case "consume" -> {
        return consume(chosen);
      }
      case "committed" -> {
        var offsets = admin.listConsumerGroupOffsets(options.get("group")).partitionsToOffsetAndMetadata().get();
        return offsets.values().stream().mapToLong(OffsetAndMetadata::offset).sum();
      }
      case "members" -> {
        var group = admin.describeConsumerGroups(List.of(options.get("group"))).all().get().get(options.get("group"));
        return group.members().stream().map(member -> member.assignment().topicPartitions().size()).sorted().toList();
      }
      case "user" -> {
        var scram = new ScramCredentialInfo(ScramMechanism.SCRAM_SHA_512, 4096);
        admin.alterUserScramCredentials(List.of(new UserScramCredentialUpsertion(options.get("user"), scram, options.get("password")))).all().get();
      }
      case "allow" -> {
        var type = options.containsKey("group") ? ResourceType.GROUP : ResourceType.TOPIC;
        var resource = new ResourcePattern(type, options.getOrDefault("group", topic), PatternType.LITERAL);
        var entry = new AccessControlEntry("User:" + options.get("user"), "*", AclOperation.valueOf(options.get("to")), AclPermissionType.ALLOW);
        admin.createAcls(List.of(new AclBinding(resource, entry))).all().get();
      }
      default -> throw new IllegalArgumentException(command + " is no command");
    }
    return "";
  }

  /** `replicas` lists the brokers of each partition, as in 2,3/3,2. Options with a dot are settings of the topic. */
  static void create(String topic, Map<String, String> options) throws Exception {
    var replicas = new HashMap<Integer, List<Integer>>();
    var lists = options.containsKey("replicas") ? options.get("replicas") : "1/".repeat(number(options, "partitions"));
    for (var list : lists.split("/")) replicas.put(replicas.size(), Arrays.stream(list.split(",")).map(Integer::valueOf).toList());
    options.keySet().removeIf(name -> !name.contains("."));
    admin.createTopics(List.of(new NewTopic(topic, replicas).configs(options))).all().get();
    awaitLeaders(topic, replicas.size());
  }

  static void send(String topic, Map<String, String> options) throws Exception {
    var transaction = options.get("transaction");
    var producer = producerOf(topic, transaction != null, options);
    if (transaction != null && inTransaction.add(producer)) producer.beginTransaction();
    var format = options.getOrDefault("format", "text");
    int firstId = number(options, "first"), count = number(options, "count"), keys = number(options, "keys");
    long gapNs = options.containsKey("rate") ? 1_000_000_000L / number(options, "rate") : 0, startNs = System.nanoTime();
    Integer partition = options.containsKey("partition") ? number(options, "partition") : null;
    var sent = new ArrayList<Future<RecordMetadata>>();
    for (int i = 0; i < count; i++) {
      while (System.nanoTime() < startNs + i * gapNs) LockSupport.parkNanos(startNs + i * gapNs - System.nanoTime());
      int id = firstId + i;
      // These times go back and forth by more than 32 bits.
      Long time = format.equals("varied") ? Long.valueOf(System.currentTimeMillis() - id % 3 * 5_000_000_000L) : null;
      var record = new ProducerRecord<>(topic, partition, time, keys == 0 ? null : "key-" + id % keys, valueOf(format, id, number(options, "bytes")));
      if (format.equals("varied") && id % 2 == 0) record.headers().add("trace", new byte[] {0, (byte) id}).add("trace", null);
      sent.add(producer.send(record));
    }
    producer.flush();
    for (var one : sent) one.get();
    if (transaction != null && !transaction.equals("open")) endTransaction(producer, transaction);
  }

  static void endTransaction(KafkaProducer<String, byte[]> producer, String how) {
    if (!inTransaction.remove(producer)) return;
    if (how.equals("commit")) producer.commitTransaction();
    else producer.abortTransaction();
  }

  /** A text has the id, the time of the send in microseconds, and padding up to so many bytes. */
  static byte[] valueOf(String format, int id, int bytes) {
    var now = java.time.Instant.now();
    var head = id + " " + (now.getEpochSecond() * 1_000_000 + now.getNano() / 1_000) + " ";
    var text = head + "x".repeat(Math.max(0, bytes - head.length()));
    var value = switch (format) {
      case "text" -> text;
      // A schema registry's values begin with a zero and the id of the schema.
      case "registry" -> "\0\0\0\0\377#" + text;
      case "incompressible" -> head + new java.math.BigInteger(5 * bytes, new Random(id)).toString(32);
      case "order" -> "{\"id\":" + id + ",\"cents\":" + (100 + id % 900) + "}";
      case "varied" -> id % 5 == 0 ? null : id % 5 == 1 ? "" : text;
      default -> throw new IllegalArgumentException(format + " is no format");
    };
    return value == null ? null : value.getBytes(StandardCharsets.ISO_8859_1);
  }

  /** Each committed record as OFFSET,TIME,KEY,VALUE,HEADER:VALUE..., with bytes in hexadecimal. */
  static String consume(TopicPartition partition) {
    var settings = Map.<String, Object>of("bootstrap.servers", brokers, "isolation.level", "read_committed", "auto.offset.reset", "earliest");
    var all = new StringJoiner(" ");
    try (var consumer = new KafkaConsumer<>(settings, new ByteArrayDeserializer(), new ByteArrayDeserializer())) {
      consumer.assign(List.of(partition));
      for (long end = consumer.endOffsets(List.of(partition)).get(partition); consumer.position(partition) < end; ) {
        for (var record : consumer.poll(Duration.ofMillis(100))) {
          var line = record.offset() + "," + record.timestamp() + "," + hex(record.key()) + "," + hex(record.value());
          for (var header : record.headers()) line += "," + header.key() + ":" + hex(header.value());
          all.add(line);
        }
      }
    }
    return all.toString();
  }

  static String hex(byte[] bytes) {
    return bytes == null ? "null" : HexFormat.of().formatHex(bytes);
  }

  static KafkaProducer<String, byte[]> producerOf(String topic, boolean hasTransactions, Map<String, String> options) {
    var codec = options.getOrDefault("codec", "none");
    var id = topic + " " + options.getOrDefault("producer", "first");
    return producers.computeIfAbsent(id + " " + hasTransactions + " " + codec, name -> {
      var settings = new HashMap<String, Object>(Map.of("bootstrap.servers", brokers, "buffer.memory", 128 << 20));
      settings.putAll(Map.of("compression.type", codec, "max.request.size", 16 << 20));
      if (hasTransactions) settings.putAll(Map.of("transactional.id", id, "transaction.timeout.ms", 900_000));
      var producer = new KafkaProducer<>(settings, new StringSerializer(), new ByteArraySerializer());
      if (hasTransactions) producer.initTransactions();
      return producer;
    });
  }

  /** Waits until each partition answers, and closes the producers that do not know them all. */
  static void awaitLeaders(String topic, int partitions) throws Exception {
    for (var name : List.copyOf(producers.keySet())) if (name.startsWith(topic + " ")) producers.remove(name).close();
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
