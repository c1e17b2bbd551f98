import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.util.*;
import java.util.concurrent.Future;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.serialization.ByteArraySerializer;

/** Reads lines of TOPIC KEY VALUE, in which a tombstone has no value. At an empty line, it sends them and prints "sent". */
public class ShopProducer {
  public static void main(String[] args) throws Exception {
    var records = new ArrayList<ProducerRecord<byte[], byte[]>>();
    var input = new BufferedReader(new InputStreamReader(System.in));
    for (String line; (line = input.readLine()) != null; ) {
      if (line.isEmpty()) {
        send(args[0], records);
        records.clear();
        System.out.println("sent");
      } else {
        var words = line.split(" ");
        records.add(new ProducerRecord<>(words[0], bytesOf(words[1]), words.length > 2 ? bytesOf(words[2]) : null));
      }
    }
  }

  /** A word that begins with 0x has hexadecimal bytes. */
  static byte[] bytesOf(String word) {
    return word.startsWith("0x") ? HexFormat.of().parseHex(word.substring(2)) : word.getBytes();
  }

  /** A new producer knows the partitions that were added since the last send. */
  static void send(String brokers, List<ProducerRecord<byte[], byte[]>> records) throws Exception {
    var settings = Map.<String, Object>of("bootstrap.servers", brokers);
    try (var producer = new KafkaProducer<>(settings, new ByteArraySerializer(), new ByteArraySerializer())) {
      var sent = new ArrayList<Future<RecordMetadata>>();
      for (var record : records) sent.add(producer.send(record));
      for (var one : sent) one.get();
    }
  }
}
