import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import java.io.*;
import java.security.MessageDigest;
import java.time.Duration;
import java.util.*;
import org.apache.kafka.clients.admin.*;
import org.apache.kafka.clients.consumer.*;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.*;
import org.apache.kafka.common.acl.*;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.resource.*;
import org.apache.kafka.common.serialization.*;

/** Kafka's Java clients. Each line of the input is an order in JSON, and gets a line in reply. */
public class Clients {
  static final ObjectMapper JSON = new ObjectMapper();
  static final Map<String, Admin> admins = new HashMap<>();
  static Traffic traffic;
  static KafkaProducer<String, String> open;

  public static void main(String[] args) throws Exception {
    var input = new BufferedReader(new InputStreamReader(System.in));
    for (String line; (line = input.readLine()) != null; ) {
      Map<String, Object> reply = new HashMap<>();
      try {
        reply.put("result", obey(JSON.readTree(line)));
      } catch (Exception error) {
        reply.put("error", error.toString());
      }
      System.out.println(JSON.writeValueAsString(reply));
    }
    System.exit(0);
  }

  static Object obey(JsonNode order) throws Exception {
    String server = order.path("server").asText();
    String topic = order.path("topic").asText();
    String group = order.path("group").asText();
    Admin admin = admins.computeIfAbsent(server, each -> Admin.create(Map.of("bootstrap.servers", each)));
    switch (order.get("do").asText()) {
      case "create" -> {
        Map<Integer, List<Integer>> replicas = new HashMap<>();
        for (JsonNode each : order.get("replicas")) replicas.put(replicas.size(), List.of(JSON.convertValue(each, Integer[].class)));
        admin.createTopics(List.of(new NewTopic(topic, replicas).configs(texts(order.path("configs"))))).all().get();
      }
      case "configure" -> {
        List<AlterConfigOp> changes = new ArrayList<>();
        texts(order.path("configs")).forEach((key, value) -> changes.add(new AlterConfigOp(new ConfigEntry(key, value), AlterConfigOp.OpType.SET)));
        admin.incrementalAlterConfigs(Map.of(new ConfigResource(ConfigResource.Type.TOPIC, topic), changes)).all().get();
      }
      case "sendOne" -> {
        try (var producer = producer(server, Map.of("enable.idempotence", "false"))) {
          Long time = order.has("time") ? order.get("time").asLong() : null;
          producer.send(new ProducerRecord<>(topic, 0, time, order.path("key").textValue(), "one")).get();
        }
      }
      case "beginTransaction" -> {
        open = producer(server, Map.of("transactional.id", "open", "transaction.timeout.ms", "600000"));
        open.initTransactions();
        open.beginTransaction();
        open.send(new ProducerRecord<>(topic, 0, "open", "open")).get();
      }
      case "commitTransaction" -> {
        open.commitTransaction();
        open.close();
      }
      case "send" -> send(server, topic, order);
      case "trim" -> {
        Map<TopicPartition, RecordsToDelete> starts = new HashMap<>();
        offsetsIn(order).forEach((place, offset) -> starts.put(place, RecordsToDelete.beforeOffset(offset)));
        admin.deleteRecords(starts).all().get();
      }
      case "commit" -> {
        Map<TopicPartition, OffsetAndMetadata> offsets = new HashMap<>();
        offsetsIn(order).forEach((place, offset) -> offsets.put(place, new OffsetAndMetadata(offset, "a note")));
        admin.alterConsumerGroupOffsets(group, offsets).all().get();
      }
      case "offsets" -> {
        Map<String, Object> offsets = new TreeMap<>();
        admin.listConsumerGroupOffsets(group).partitionsToOffsetAndMetadata().get()
            .forEach((place, each) -> offsets.put(place.toString(), Map.of("offset", each.offset(), "metadata", each.metadata())));
        return offsets;
      }
      case "leader" -> {
        Node leader = admin.describeTopics(List.of(topic)).allTopicNames().get().get(topic).partitions().get(0).leader();
        return leader == null ? -1 : leader.id();
      }
      case "read" -> {
        return read(server, topic, group, texts(order.path("settings")));
      }
      case "addUser" -> {
        var scram = new ScramCredentialInfo(ScramMechanism.SCRAM_SHA_512, 4096);
        var user = new UserScramCredentialUpsertion(order.get("user").asText(), scram, order.get("password").asText());
        admin.alterUserScramCredentials(List.of(user)).all().get();
      }
      case "addAcls" -> {
        List<AclBinding> acls = new ArrayList<>();
        for (JsonNode each : order.get("acls")) acls.add(aclOf(each.asText().split("\\|")));
        admin.createAcls(acls).all().get();
      }
      case "acls" -> {
        return admin.describeAcls(AclBindingFilter.ANY).values().get().stream().map(Object::toString).sorted().toList();
      }
      case "share" -> {
        try (var consumer = new KafkaShareConsumer<>(settings(server, Map.of("group.id", group)), new StringDeserializer(), new StringDeserializer())) {
          consumer.subscribe(List.of(topic));
          while (admin.listGroups(ListGroupsOptions.forShareGroups()).all().get().isEmpty()) consumer.poll(Duration.ofMillis(200));
        }
      }
      case "startTraffic" -> traffic = new Traffic(server, order);
      case "rounds" -> {
        return traffic.rounds();
      }
      case "stopTraffic" -> traffic.stop();
      default -> throw new IllegalArgumentException(order.toString());
    }
    return null;
  }

  /** Sends random values, in batches of `perBatch` records. */
  static void send(String server, String topic, JsonNode order) throws Exception {
    var settings = Map.of("linger.ms", "10000", "batch.size", "1000000", "max.request.size", "10000000");
    var random = new Random();
    try (var producer = producer(server, settings)) {
      for (int batch = 0; batch < order.path("batches").asInt(1); batch++) {
        List<java.util.concurrent.Future<RecordMetadata>> sent = new ArrayList<>();
        for (int at = 0; at < order.path("perBatch").asInt(1); at++) {
          byte[] bytes = new byte[order.path("bytes").asInt(20) * 3 / 4];
          random.nextBytes(bytes);
          String value = Base64.getEncoder().encodeToString(bytes);
          sent.add(producer.send(new ProducerRecord<>(topic, order.path("partition").asInt(), "sent-" + at, value)));
        }
        producer.flush();
        for (var each : sent) each.get();
      }
    }
  }

  /** The committed records of a topic: all, or those that a group has yet to read. It commits nothing. */
  static List<Map<String, Object>> read(String server, String topic, String group, Map<String, String> more) throws Exception {
    var settings = new HashMap<>(more);
    settings.put("auto.offset.reset", group.isEmpty() ? "earliest" : "latest");
    if (!group.isEmpty()) settings.put("group.id", group);
    List<ConsumerRecord<String, String>> records = new ArrayList<>();
    try (var consumer = consumer(server, settings)) {
      var places = consumer.partitionsFor(topic).stream().map(each -> new TopicPartition(topic, each.partition())).toList();
      var ends = consumer.endOffsets(places);
      if (group.isEmpty()) consumer.assign(places);
      else consumer.subscribe(List.of(topic));
      do consumer.poll(Duration.ofMillis(100)).forEach(records::add);
      while (consumer.assignment().size() < places.size() || places.stream().anyMatch(each -> consumer.position(each) < ends.get(each)));
    }
    records.sort(Comparator.comparingInt(ConsumerRecord::partition));
    List<Map<String, Object>> described = new ArrayList<>();
    for (var record : records) described.add(describe(record));
    return described;
  }

  static Map<String, Object> describe(ConsumerRecord<String, String> record) throws Exception {
    String value = record.value();
    if (value != null && value.length() > 100)
      value = HexFormat.of().formatHex(MessageDigest.getInstance("SHA-256").digest(value.getBytes()));
    Map<String, Object> fields = new HashMap<>();
    fields.put("partition", record.partition());
    fields.put("offset", record.offset());
    fields.put("time", record.timestampType() + " " + record.timestamp());
    fields.put("key", record.key());
    fields.put("value", value);
    fields.put("headers", Arrays.stream(record.headers().toArray()).map(each -> each.key() + Arrays.toString(each.value())).toList());
    return fields;
  }

  static KafkaProducer<String, String> producer(String server, Map<String, String> more) {
    return new KafkaProducer<>(settings(server, more), new StringSerializer(), new StringSerializer());
  }

  static KafkaConsumer<String, String> consumer(String server, Map<String, String> more) {
    var settings = settings(server, more);
    settings.putIfAbsent("isolation.level", "read_committed");
    settings.put("enable.auto.commit", "false");
    settings.putIfAbsent("fetch.max.wait.ms", "50");
    return new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer());
  }

  static Map<String, Object> settings(String server, Map<String, String> more) {
    Map<String, Object> settings = new HashMap<>(more);
    settings.put("bootstrap.servers", server);
    return settings;
  }

  static AclBinding aclOf(String[] words) {
    return new AclBinding(
        new ResourcePattern(ResourceType.fromString(words[3]), words[5], PatternType.fromString(words[4].toUpperCase())),
        new AccessControlEntry(words[1], "*", AclOperation.fromString(words[2]), AclPermissionType.fromString(words[0])));
  }

  static Map<TopicPartition, Long> offsetsIn(JsonNode order) {
    Map<TopicPartition, Long> offsets = new HashMap<>();
    for (JsonNode each : order.get("offsets")) offsets.put(new TopicPartition(order.get("topic").asText(), offsets.size()), each.asLong());
    return offsets;
  }

  static Map<String, String> texts(JsonNode object) {
    Map<String, String> texts = new HashMap<>();
    object.properties().forEach(each -> texts.put(each.getKey(), each.getValue().asText()));
    return texts;
  }
}
