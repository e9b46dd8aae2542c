// The works of the group scenarios for Kafka (see bench/load/job.ts).
import com.fasterxml.jackson.databind.JsonNode;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.atomic.AtomicIntegerArray;
import java.util.concurrent.atomic.LongAdder;
import java.util.function.IntConsumer;
import java.util.stream.IntStream;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.OffsetAndMetadata;
import org.apache.kafka.common.TopicPartition;

final class Groups {
  private static final int STARTS = 6;
  private static final Duration POLL = Duration.ofMillis(100);

  private final Load load;
  private final JsonNode job;
  private final int clients;
  private int touched;

  Groups(Load load, JsonNode job) {
    this.load = load;
    this.job = job;
    clients = job.get("clients").asInt();
  }

  Map<String, ?> member() throws Exception {
    List<Double> firstRecordMs = new ArrayList<>();
    for (int at = 0; at < STARTS; at++) firstRecordMs.add(timeFirstRecord("start-" + at));
    LongAdder commits = new LongAdder();
    TopicPartition partition = new TopicPartition(Load.TOPIC, 0);
    startClients(at -> {
      var consumer = join("commit-" + at);
      while (true) {
        for (var record : consumer.poll(POLL)) {
          consumer.commitSync(Map.of(partition, new OffsetAndMetadata(record.offset() + 1)));
          commits.increment();
        }
      }
    });
    Load.sleep(job.get("warmupSeconds").asDouble());
    long before = commits.sum();
    long start = System.nanoTime();
    Load.sleep(job.get("seconds").asDouble());
    Map<String, Object> result = new HashMap<>(Load.run(commits.sum() - before, start));
    result.put("firstRecordMs", firstRecordMs);
    return result;
  }

  Map<String, ?> assignment() throws Exception {
    // The first group creates the offsets topic.
    timeFirstRecord("first");
    int share = job.get("partitions").asInt() / clients;
    AtomicIntegerArray sizes = new AtomicIntegerArray(clients);
    long start = System.nanoTime();
    startClients(at -> {
      var consumer = join("many");
      while (true) {
        consumer.poll(POLL);
        sizes.set(at, consumer.assignment().size());
      }
    });
    while (IntStream.range(0, clients).anyMatch(at -> sizes.get(at) != share)) Thread.sleep(5);
    return Load.run(0, start);
  }

  Map<String, ?> replay() {
    long records = job.get("records").asLong();
    try (var consumer = new KafkaConsumer<byte[], byte[]>(load.consumerSettings())) {
      long start = System.nanoTime();
      consumer.assign(load.allPartitions());
      consumer.seekToBeginning(load.allPartitions());
      long read = 0;
      while (read < records) {
        for (var record : consumer.poll(POLL)) {
          touched += record.value()[0];
          read++;
        }
      }
      return Load.run(read, start);
    }
  }

  private double timeFirstRecord(String group) {
    long start = System.nanoTime();
    try (var consumer = join(group)) {
      while (consumer.poll(POLL).isEmpty()) continue;
      return (System.nanoTime() - start) / 1e6;
    }
  }

  private KafkaConsumer<byte[], byte[]> join(String group) {
    Map<String, Object> settings = load.consumerSettings();
    settings.put("group.id", group);
    settings.put("group.protocol", job.get("groupProtocol").asText());
    settings.put("auto.offset.reset", "earliest");
    settings.put("enable.auto.commit", false);
    var consumer = new KafkaConsumer<byte[], byte[]>(settings);
    consumer.subscribe(List.of(Load.TOPIC));
    return consumer;
  }

  /** The threads end with the process. */
  private void startClients(IntConsumer work) {
    IntStream.range(0, clients).forEach(at -> {
      Thread thread = new Thread(() -> work.accept(at));
      thread.setUncaughtExceptionHandler((failed, error) -> Load.fail(error));
      thread.start();
    });
  }
}
