// The works with transactions; see bench/load/job.ts.
import com.fasterxml.jackson.databind.JsonNode;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.stream.Collectors;
import java.util.stream.LongStream;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.Callback;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;

final class Transactions {
  private static final String ID = "bench-";
  private static final long TRANSACTION_NANOS = 100_000_000;
  /** Turns this short let what else the machine does hit both producers alike. */
  private static final int TRANSACTIONS_A_TURN = 10;
  private static final Callback MUST_SUCCEED = (metadata, error) -> {
    if (error != null) Load.fail(error);
  };

  private final Load load;
  private final List<TopicPartition> partitions;
  private final int recordBytes;
  private final List<KafkaProducer<byte[], byte[]>> producers = new ArrayList<>();
  private final double warmupSeconds;
  private final double seconds;

  Transactions(Load load, JsonNode job) throws Exception {
    this.load = load;
    partitions = load.allPartitions();
    recordBytes = job.get("recordBytes").asInt();
    warmupSeconds = job.get("warmupSeconds").asDouble();
    seconds = job.get("seconds").asDouble();
    load.ensureTopic();
    for (int i = 0; i < job.get("clients").asInt(); i++) {
      Map<String, Object> settings = load.producerSettings();
      settings.put("transactional.id", ID + i);
      producers.add(new KafkaProducer<>(settings));
      producers.get(i).initTransactions();
    }
  }

  /** @param failsOver tells the bench which server to kill when the timed part begins */
  Map<String, ?> single(boolean failsOver) throws Exception {
    String servers;
    int coordinator;
    try (Admin admin = Admin.create(Map.of("bootstrap.servers", load.producerSettings().get("bootstrap.servers")))) {
      servers = admin.describeCluster().nodes().get().stream().map(each -> each.host() + ":" + each.port()).collect(Collectors.joining(","));
      coordinator = admin.describeTransactions(List.of(ID + 0)).description(ID + 0).get().coordinatorId();
    }
    long warm = commitFor(warmupSeconds).length;
    if (failsOver) Load.emit("coordinator", Map.of("node", coordinator));
    long start = System.nanoTime();
    long[] times = commitFor(seconds);
    Map<String, Object> result = new HashMap<>(Load.run(times.length, start));
    result.put("transaction", Load.summary(times, 0));
    checkCount(servers, (warm + times.length) * partitions.size());
    return result;
  }

  /** Returns the times of the transactions of all producers. */
  private long[] commitFor(double limit) {
    var running = producers.stream()
        .map(each -> CompletableFuture.supplyAsync(() -> commitFor(each, limit), task -> new Thread(task).start())).toList();
    return running.stream().flatMapToLong(CompletableFuture::join).toArray();
  }

  /** Each transaction has one record in each partition. */
  private LongStream commitFor(KafkaProducer<byte[], byte[]> producer, double limit) {
    Load.Values values = new Load.Values(recordBytes);
    LongStream.Builder times = LongStream.builder();
    long end = System.nanoTime() + (long) (limit * 1e9);
    for (long begun = System.nanoTime(); begun < end; ) {
      producer.beginTransaction();
      for (TopicPartition each : partitions) {
        producer.send(new ProducerRecord<>(Load.TOPIC, each.partition(), null, values.next()), MUST_SUCCEED);
      }
      producer.commitTransaction();
      long now = System.nanoTime();
      times.add(now - begun);
      begun = now;
    }
    return times.build();
  }

  private void checkCount(String servers, long wanted) {
    Map<String, Object> settings = load.consumerSettings();
    settings.put("bootstrap.servers", servers);
    settings.put("isolation.level", "read_committed");
    settings.put("auto.offset.reset", "earliest");
    long read = 0;
    try (KafkaConsumer<byte[], byte[]> consumer = new KafkaConsumer<>(settings)) {
      consumer.assign(partitions);
      for (int count = 1; count > 0; read += count) count = consumer.poll(Duration.ofSeconds(read < wanted ? 30 : 1)).count();
    }
    if (read != wanted) throw new IllegalStateException(wanted + " records were committed, and " + read + " are read");
  }

  /** A transactional and an idempotent producer take turns, each as fast as it can. */
  Map<String, ?> timed() {
    Load.Values values = new Load.Values(recordBytes);
    KafkaProducer<byte[], byte[]> producer = producers.get(0);
    KafkaProducer<byte[], byte[]> plain = new KafkaProducer<>(load.producerSettings());
    Map<String, Object> result = null;
    for (double limit : new double[] {warmupSeconds, seconds}) {
      long records = 0, nanos = 0, plainRecords = 0, plainNanos = 0;
      while (nanos + plainNanos < limit * 1e9) {
        long begun = System.nanoTime();
        for (int i = 0; i < TRANSACTIONS_A_TURN; i++) {
          producer.beginTransaction();
          records += sendFor(producer, values, TRANSACTION_NANOS);
          producer.commitTransaction();
        }
        long between = System.nanoTime();
        plainRecords += sendFor(plain, values, TRANSACTIONS_A_TURN * TRANSACTION_NANOS);
        plain.flush();
        nanos += between - begun;
        plainNanos += System.nanoTime() - between;
      }
      result = Map.of("records", records, "seconds", nanos / 1e9, "plainPerSecond", plainRecords / (plainNanos / 1e9));
    }
    return result;
  }

  private static long sendFor(KafkaProducer<byte[], byte[]> to, Load.Values values, long nanos) {
    long count = 0;
    for (long end = System.nanoTime() + nanos; count % 64 != 0 || System.nanoTime() < end; count++) {
      to.send(new ProducerRecord<>(Load.TOPIC, 0, null, values.next()), MUST_SUCCEED);
    }
    return count;
  }
}
