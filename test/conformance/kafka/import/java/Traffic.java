import com.fasterxml.jackson.databind.JsonNode;
import java.time.Duration;
import java.util.*;
import java.util.concurrent.ConcurrentHashMap;
import org.apache.kafka.clients.consumer.*;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.*;

/** Producers and groups that work until they are stopped. Each begins anew after a failure. */
class Traffic {
  interface Work {
    void run(String name) throws Exception;
  }

  final String server;
  final List<String> compacted = new ArrayList<>();
  final List<Thread> threads = new ArrayList<>();
  final Map<String, Integer> rounds = new ConcurrentHashMap<>();
  final Random random = new Random();
  volatile boolean isStopped;

  Traffic(String server, JsonNode order) {
    this.server = server;
    for (JsonNode each : order.get("compacted")) compacted.add(each.asText());
    for (String codec : List.of("none", "gzip", "snappy", "lz4", "zstd")) start(codec, this::produce);
    for (String id : List.of("teller-1", "teller-2", "teller-3")) start(id, this::transact);
    for (JsonNode protocol : order.get("protocols")) start(protocol.asText(), this::consume);
  }

  /** How many the slowest client has completed. */
  int rounds() {
    return Collections.min(rounds.values());
  }

  void stop() throws InterruptedException {
    isStopped = true;
    for (Thread thread : threads) thread.join();
  }

  void start(String name, Work work) {
    rounds.put(name, 0);
    Thread thread = new Thread(() -> {
      // Also after the stop, as a new producer ends the transaction of the one that failed.
      for (;;) {
        try {
          work.run(name);
          return;
        } catch (Exception error) {
          System.err.println(name + " begins anew: " + error);
        }
      }
    });
    threads.add(thread);
    thread.start();
  }

  void endRound(String name) throws InterruptedException {
    rounds.merge(name, 1, Integer::sum);
    Thread.sleep(100 + random.nextInt(200));
  }

  void produce(String codec) throws Exception {
    try (var producer = Clients.producer(server, Map.of("compression.type", codec))) {
      while (!isStopped) {
        for (int at = 0; at < 12; at++) {
          String key = at % 4 == 0 ? null : "order-" + random.nextInt(1000);
          String value = at == 5 ? null : at == 6 ? "" : codec + " Grüße " + random.nextLong();
          long time = System.currentTimeMillis() - random.nextInt(100_000);
          var record = new ProducerRecord<>("orders", at % 3, time, key, value);
          record.headers().add("codec", codec.getBytes()).add("codec", null).add("bytes", new byte[] {0, -1});
          producer.send(record);
        }
        producer.send(new ProducerRecord<>("stamped", 0, 1L, codec, "first"));
        producer.send(new ProducerRecord<>("stamped", 0, 2L, codec, "second"));
        change(producer, codec);
        producer.flush();
        endRound(codec);
      }
    }
  }

  /** Each transaction has several batches, so that those of different producers interleave. */
  @SuppressWarnings("removal") // Offsets of a group without members.
  void transact(String id) throws Exception {
    try (var producer = Clients.producer(server, Map.of("transactional.id", id, "compression.type", "lz4"))) {
      producer.initTransactions();
      while (!isStopped) {
        boolean aborts = rounds.get(id) % 3 == 1;
        String value = aborts ? "aborted" : "committed";
        producer.beginTransaction();
        long offset = 0;
        for (int step = 0; step < 3; step++) {
          change(producer, value);
          producer.send(new ProducerRecord<>("payments", 1, id, value));
          offset = producer.send(new ProducerRecord<>("payments", 0, id, value)).get().offset();
          Thread.sleep(random.nextInt(50));
        }
        var offsets = Map.of(new TopicPartition("payments", 0), new OffsetAndMetadata(offset, value));
        producer.sendOffsetsToTransaction(offsets, new ConsumerGroupMetadata(id));
        if (aborts) producer.abortTransaction();
        else producer.commitTransaction();
        endRound(id);
      }
    }
  }

  /** Sets or deletes some keys of the compacted topics. */
  void change(Producer<String, String> producer, String value) {
    for (String topic : compacted)
      for (int at = 0; at < 4; at++)
        producer.send(new ProducerRecord<>(topic, "key-" + random.nextInt(200), random.nextInt(4) == 0 ? null : value));
  }

  /** It is slower than the producers, so it stops in the middle. The group has the protocol's name. */
  void consume(String protocol) throws Exception {
    var settings = Map.of("group.id", protocol, "group.protocol", protocol, "auto.offset.reset", "earliest", "max.poll.records", "7");
    try (var consumer = Clients.consumer(server, settings)) {
      consumer.subscribe(List.of("orders"));
      while (!isStopped) {
        if (consumer.poll(Duration.ofMillis(200)).isEmpty()) continue;
        consumer.commitSync();
        endRound(protocol);
      }
    }
  }
}
