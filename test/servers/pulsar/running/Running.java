import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.TimeUnit;
import org.apache.pulsar.client.api.*;

/** The application of index.ts with the Java client. */
public class Running {
  static volatile boolean sends = true;

  public static void main(String[] args) throws Exception {
    PulsarClient client = PulsarClient.builder().serviceUrl(args[0]).build();
    List<Producer<byte[]>> producers = new ArrayList<>();
    for (String topic : args[3].split(",")) {
      for (String name : args[2].split(",")) {
        boolean isCumulative = name.equals("Cumulative");
        client.newConsumer().topic(topic).subscriptionName(name)
            .subscriptionType(SubscriptionType.valueOf(isCumulative ? "Failover" : name))
            .messageListener((consumer, message) -> {
              System.out.println("received " + topic + " " + new String(message.getData()) + " " + name);
              if (isCumulative) consumer.acknowledgeCumulativeAsync(message);
              else consumer.acknowledgeAsync(message);
            }).subscribe();
      }
      producers.add(client.newProducer().topic(topic).batcherBuilder(BatcherBuilder.KEY_BASED)
          .sendTimeout(0, TimeUnit.SECONDS).create());
    }
    new Thread(() -> {
      try {
        while (System.in.read() >= 0) sends = false;
      } catch (java.io.IOException error) {
        error.printStackTrace();
      }
      System.exit(0);
    }).start();
    int count = 0;
    for (; sends; count++) {
      String number = "" + count;
      for (Producer<byte[]> producer : producers) {
        producer.newMessage().key("key-" + count % 7).value(number.getBytes()).sendAsync().whenComplete((id, error) ->
            System.out.println(error == null ? "confirmed " + producer.getTopic() + " " + number : "failed " + error));
      }
      Thread.sleep(Long.parseLong(args[1]));
    }
    System.out.println("sent all " + count);
  }
}
