import java.time.Duration;
import java.util.Map;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.errors.TopicAuthorizationException;
import org.apache.kafka.common.serialization.StringDeserializer;

/** Prints the values of a topic, and its errors; see ../fetch-sessions.ts. */
public class Tail {
  public static void main(String[] args) throws Exception {
    Map<String, Object> settings =
        Map.of("bootstrap.servers", args[0], "auto.offset.reset", "earliest", "fetch.max.wait.ms", "100");
    var consumer = new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer());
    var partitions = consumer.partitionsFor(args[1]).stream();
    consumer.assign(partitions.map(each -> new TopicPartition(args[1], each.partition())).toList());
    while (true) {
      try {
        for (var record : consumer.poll(Duration.ofSeconds(1))) System.out.println("value " + record.value());
      } catch (TopicAuthorizationException error) {
        System.out.println("error " + error);
        Thread.sleep(100);
      }
    }
  }
}
