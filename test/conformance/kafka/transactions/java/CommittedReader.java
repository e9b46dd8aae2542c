import java.time.Duration;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.OffsetSpec;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.StringDeserializer;

/**
 * Prints the committed values of a topic as they come. When its input ends, it reads to the high watermarks and exits.
 * So it never ends while a transaction hangs.
 */
public final class CommittedReader {
  public static void main(String[] args) throws Exception {
    Thread input = new Thread(() -> new java.util.Scanner(System.in).hasNextLine());
    input.setDaemon(true);
    input.start();
    Map<String, Object> settings = Map.of(
        "bootstrap.servers", args[0], "isolation.level", "read_committed", "auto.offset.reset", "none", "fetch.max.wait.ms", 100);
    try (var consumer = new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer());
        var admin = Admin.create(Map.of("bootstrap.servers", args[0]))) {
      List<TopicPartition> all = consumer.partitionsFor(args[1]).stream().map(each -> new TopicPartition(args[1], each.partition())).toList();
      consumer.assign(all);
      for (TopicPartition each : all) consumer.seek(each, 0);
      while (input.isAlive()) print(consumer);
      for (TopicPartition each : all) {
        long end = admin.listOffsets(Map.of(each, OffsetSpec.latest())).partitionResult(each).get().offset();
        while (consumer.position(each) < end) print(consumer);
      }
    }
  }

  private static void print(KafkaConsumer<String, String> consumer) {
    StringBuilder lines = new StringBuilder();
    for (var record : consumer.poll(Duration.ofMillis(100))) lines.append("value ").append(record.value()).append('\n');
    System.out.print(lines);
  }
}
