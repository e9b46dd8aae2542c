import java.io.DataInputStream;
import java.io.DataOutputStream;
import java.net.Socket;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;
import java.util.regex.Pattern;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.OffsetAndMetadata;
import org.apache.kafka.clients.consumer.SubscriptionPattern;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.message.OffsetCommitRequestData;
import org.apache.kafka.common.message.OffsetCommitRequestData.OffsetCommitRequestPartition;
import org.apache.kafka.common.message.OffsetCommitRequestData.OffsetCommitRequestTopic;
import org.apache.kafka.common.protocol.ApiKeys;
import org.apache.kafka.common.protocol.Errors;
import org.apache.kafka.common.requests.AbstractResponse;
import org.apache.kafka.common.requests.OffsetCommitRequest;
import org.apache.kafka.common.requests.OffsetCommitResponse;
import org.apache.kafka.common.requests.RequestHeader;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;

/** `GroupRules HOST:PORT RULE` fails if the one broker there breaks that rule. Topic and group are named after it. */
public class GroupRules {
  static String server;
  static String name;
  static Admin admin;

  public static void main(String[] args) throws Exception {
    server = args[0];
    name = args[1];
    admin = Admin.create(Map.of("bootstrap.servers", server));
    try {
      GroupRules.class.getDeclaredMethod(name).invoke(null);
    } catch (Exception error) {
      error.printStackTrace();
      System.exit(1);
    }
    System.exit(0);
  }

  static void olderEpoch() throws Exception {
    create(name);
    create("other");
    var member = consumer();
    member.subscribe(List.of(name));
    awaitTopic(member, name);
    int first = member.groupMetadata().generationId();
    var others = CompletableFuture.runAsync(() -> {
      for (int round = 0; round < 3; round++) {
        try (var other = consumer()) {
          other.subscribe(List.of("other"));
          while (other.assignment().isEmpty()) other.poll(Duration.ofMillis(20));
        }
      }
    });
    for (long offset = 0; !others.isDone(); offset++) {
      member.commitSync(Map.of(new TopicPartition(name, 0), new OffsetAndMetadata(offset)));
    }
    others.get();
    await("a newer epoch", () -> {
      member.poll(Duration.ofMillis(20));
      return member.groupMetadata().generationId() > first;
    });
    // The consumer sends an older epoch only by chance. These requests do it for certain.
    var older = new OffsetCommitRequestData()
        .setMemberId(member.groupMetadata().memberId()).setGenerationIdOrMemberEpoch(first);
    expect(Errors.NONE, commit(older, name, 0, 9));
    expect(Errors.STALE_MEMBER_EPOCH, commit(older, "other", 0, 9));
    expect(Errors.STALE_MEMBER_EPOCH, commit(older.setGenerationIdOrMemberEpoch(first - 1), name, 0, 9));
  }

  static void patternWithoutTopic() throws Exception {
    var member = consumer();
    member.subscribe(Pattern.compile("late-.*"));
    await("the join", () -> {
      member.poll(Duration.ofMillis(50));
      return member.groupMetadata().generationId() > 0;
    });
    create("late-1");
    awaitTopic(member, "late-1");
  }

  static void internalTopic() throws Exception {
    var member = consumer();
    member.subscribe(new SubscriptionPattern("__consumer_.*"));
    awaitTopic(member, "__consumer_offsets");
  }

  static void retentionTime() throws Exception {
    create(name);
    offsets(name);
    // Today's consumer cannot send this field.
    expect(Errors.NONE, commit(new OffsetCommitRequestData().setRetentionTimeMs(-1), name, 0, 4));
    expect(Errors.NONE, commit(new OffsetCommitRequestData().setRetentionTimeMs(3000), name, 1, 4));
    expect(2, offsets(name).size());
    await("the expiry", () -> offsets(name).size() < 2);
    expect(List.of(new TopicPartition(name, 0)), List.copyOf(offsets(name).keySet()));
  }

  static void emptyGroupId() throws Exception {
    create(name);
    var committed = Map.of(new TopicPartition(name, 0), new OffsetAndMetadata(7));
    admin.alterConsumerGroupOffsets("", committed).all().get();
    expect(committed, offsets(""));
    admin.deleteConsumerGroups(List.of("")).all().get();
    expect(Map.of(), offsets(""));
  }

  static KafkaConsumer<byte[], byte[]> consumer() {
    Map<String, Object> settings = Map.of(
        "bootstrap.servers", server, "group.id", name, "group.protocol", "consumer",
        "enable.auto.commit", false, "metadata.max.age.ms", 500);
    return new KafkaConsumer<>(settings, new ByteArrayDeserializer(), new ByteArrayDeserializer());
  }

  static void create(String topic) throws Exception {
    admin.createTopics(List.of(new NewTopic(topic, 2, (short) 1))).all().get();
  }

  static Map<TopicPartition, OffsetAndMetadata> offsets(String group) throws Exception {
    return admin.listConsumerGroupOffsets(group).partitionsToOffsetAndMetadata().get();
  }

  static Errors commit(OffsetCommitRequestData data, String topic, int partition, int version) throws Exception {
    var offset = new OffsetCommitRequestPartition().setPartitionIndex(partition).setCommittedOffset(1);
    data.setGroupId(name).setTopics(List.of(new OffsetCommitRequestTopic().setName(topic).setPartitions(List.of(offset))));
    var header = new RequestHeader(ApiKeys.OFFSET_COMMIT, (short) version, "rules", 1);
    var request = new OffsetCommitRequest(data, (short) version).serializeWithHeader(header);
    var address = server.split(":");
    try (var socket = new Socket(address[0], Integer.parseInt(address[1]))) {
      var out = new DataOutputStream(socket.getOutputStream());
      out.writeInt(request.remaining());
      out.write(request.array(), request.position(), request.remaining());
      var in = new DataInputStream(socket.getInputStream());
      var answer = (OffsetCommitResponse) AbstractResponse.parseResponse(ByteBuffer.wrap(in.readNBytes(in.readInt())), header);
      return Errors.forCode(answer.data().topics().get(0).partitions().get(0).errorCode());
    }
  }

  static void awaitTopic(KafkaConsumer<byte[], byte[]> member, String topic) throws Exception {
    await("a partition of " + topic, () -> {
      member.poll(Duration.ofMillis(50));
      return member.assignment().contains(new TopicPartition(topic, 0));
    });
  }

  static void await(String what, Callable<Boolean> isThere) throws Exception {
    long deadline = System.currentTimeMillis() + 60_000;
    while (!isThere.call()) {
      if (System.currentTimeMillis() > deadline) throw new AssertionError("waited in vain for " + what);
      Thread.sleep(20);
    }
  }

  static void expect(Object wanted, Object found) {
    if (!wanted.equals(found)) throw new AssertionError("expected " + wanted + ", found " + found);
  }
}
