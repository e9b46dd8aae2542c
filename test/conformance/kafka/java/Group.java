import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.TreeSet;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.LinkedBlockingQueue;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.consumer.CooperativeStickyAssignor;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.OffsetAndMetadata;
import org.apache.kafka.clients.consumer.RangeAssignor;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/** The Java consumer as a member of a group, and the admin client: does what it is told, a line of JSON after another. */
public final class Group {
  private static final ObjectMapper JSON = new ObjectMapper();

  private final String server;
  private final String groupId;
  private final String topic;
  private final int sessionTimeoutMs;
  private final Admin admin;
  private final Map<TopicPartition, Long> positions = new HashMap<>();
  private KafkaConsumer<byte[], String> consumer;
  private KafkaProducer<String, String> producer;
  private TreeSet<Integer> partitions = new TreeSet<>();

  private Group(JsonNode job) {
    server = job.get("server").asText();
    groupId = job.get("groupId").asText();
    topic = job.get("topic").asText();
    sessionTimeoutMs = job.get("sessionTimeoutMs").asInt();
    admin = Admin.create(Map.of("bootstrap.servers", server));
  }

  public static void main(String[] args) throws Exception {
    Group group = new Group(JSON.readTree(args[0]));
    BlockingQueue<String> lines = new LinkedBlockingQueue<>();
    Thread listener = new Thread(() -> {
      new BufferedReader(new InputStreamReader(System.in)).lines().forEach(lines::add);
      Runtime.getRuntime().halt(0);
    });
    listener.setDaemon(true);
    listener.start();
    while (true) {
      String line = group.consumer == null ? lines.take() : lines.poll();
      if (line == null) group.poll();
      else tell(group.answer(JSON.readTree(line)));
    }
  }

  private static void tell(Map<String, ?> line) throws Exception {
    System.out.println(JSON.writeValueAsString(line));
  }

  private Map<String, ?> answer(JsonNode asked) {
    try {
      Object answer = carryOut(asked);
      return Map.of("answer", answer == null ? "" : answer);
    } catch (Exception error) {
      return Map.of("error", String.valueOf(error instanceof ExecutionException ? error.getCause() : error));
    }
  }

  private Object carryOut(JsonNode asked) throws Exception {
    switch (asked.get("command").asText()) {
      case "join" -> join(asked);
      case "commit" -> consumer.commitSync(offsets(asked.path("metadata").asText("")));
      case "begin" -> begin();
      case "send" -> producer.send(new ProducerRecord<>(topic, asked.get("partition").asInt(), null, asked.get("value").asText())).get();
      case "sendOffsets" -> producer.sendOffsetsToTransaction(offsets(""), consumer.groupMetadata());
      case "end" -> {
        if (asked.get("commits").asBoolean()) producer.commitTransaction();
        else producer.abortTransaction();
      }
      case "leave" -> {
        consumer.close();
        consumer = null;
      }
      case "committed" -> {
        var found = admin.listConsumerGroupOffsets(groupId).partitionsToOffsetAndMetadata().get();
        return found.entrySet().stream()
            .map(each -> List.of(each.getKey().partition(), each.getValue().offset(), each.getValue().metadata()))
            .sorted((a, b) -> (int) a.get(0) - (int) b.get(0)).toList();
      }
      case "list" -> {
        return admin.listGroups().all().get().stream().map(each -> each.groupId()).toList();
      }
      case "describe" -> {
        var group = admin.describeConsumerGroups(List.of(groupId)).describedGroups().get(groupId).get();
        var members = group.members().stream()
            .map(each -> each.assignment().topicPartitions().stream().map(TopicPartition::partition).sorted().toList());
        return Map.of("state", group.groupState().toString(), "members", members.toList());
      }
      case "reset" -> {
        Map<TopicPartition, OffsetAndMetadata> offsets = new HashMap<>();
        for (JsonNode each : asked.get("offsets")) {
          offsets.put(new TopicPartition(topic, each.get(0).asInt()), new OffsetAndMetadata(each.get(1).asLong()));
        }
        admin.alterConsumerGroupOffsets(groupId, offsets).all().get();
      }
      case "delete" -> admin.deleteConsumerGroups(List.of(groupId)).all().get();
      default -> throw new IllegalArgumentException("no command " + asked);
    }
    return null;
  }

  private Map<TopicPartition, OffsetAndMetadata> offsets(String metadata) {
    Map<TopicPartition, OffsetAndMetadata> offsets = new HashMap<>();
    positions.forEach((at, next) -> offsets.put(at, new OffsetAndMetadata(next, metadata)));
    return offsets;
  }

  private void begin() {
    if (producer == null) {
      Map<String, Object> settings = Map.of("bootstrap.servers", server, "transactional.id", groupId);
      producer = new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer());
      producer.initTransactions();
    }
    producer.beginTransaction();
  }

  private void join(JsonNode how) {
    Map<String, Object> settings = new HashMap<>(Map.of(
        "bootstrap.servers", server, "group.id", groupId, "enable.auto.commit", false, "auto.offset.reset", "earliest",
        "fetch.max.wait.ms", 100, "isolation.level", "read_committed"));
    if (how.has("instanceId")) settings.put("group.instance.id", how.get("instanceId").asText());
    if (how.path("isModern").asBoolean()) {
      settings.put("group.protocol", "consumer");
    } else {
      Class<?> assignor = how.path("isCooperative").asBoolean() ? CooperativeStickyAssignor.class : RangeAssignor.class;
      settings.put("partition.assignment.strategy", assignor.getName());
      settings.put("session.timeout.ms", sessionTimeoutMs);
      settings.put("heartbeat.interval.ms", 500);
    }
    consumer = new KafkaConsumer<>(settings, new ByteArrayDeserializer(), new StringDeserializer());
    consumer.subscribe(List.of(topic));
  }

  private void poll() throws Exception {
    var records = consumer.poll(Duration.ofMillis(50));
    TreeSet<Integer> now = new TreeSet<>();
    for (TopicPartition each : consumer.assignment()) now.add(each.partition());
    if (!now.equals(partitions)) {
      partitions = now;
      positions.keySet().retainAll(consumer.assignment());
      tell(Map.of("partitions", new ArrayList<>(now)));
    }
    for (var each : records) {
      positions.put(new TopicPartition(topic, each.partition()), each.offset() + 1);
      tell(Map.of("record", List.of(each.partition(), each.offset(), each.value())));
    }
  }
}
