import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.util.*;
import java.util.concurrent.Future;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.serialization.StringSerializer;

/** Reads lines of TOPIC KEY VALUE, in which a tombstone has no value. At an empty line, it sends them and prints "sent". */
public class ShopProducer {
  public static void main(String[] args) throws Exception {
    var records = new ArrayList<ProducerRecord<String, String>>();
    var input = new BufferedReader(new InputStreamReader(System.in));
    for (String line; (line = input.readLine()) != null; ) {
      if (line.isEmpty()) {
        send(args[0], records);
        records.clear();
        System.out.println("sent");
      } else {
        var words = line.split(" ");
        records.add(new ProducerRecord<>(words[0], words[1], words.length > 2 ? words[2] : null));
      }
    }
  }

  /** A new producer knows the partitions that were added since the last send. */
  static void send(String brokers, List<ProducerRecord<String, String>> records) throws Exception {
    var settings = Map.<String, Object>of("bootstrap.servers", brokers);
    try (var producer = new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer())) {
      var sent = new ArrayList<Future<RecordMetadata>>();
      for (var record : records) sent.add(producer.send(record));
      for (var one : sent) one.get();
    }
  }
}
