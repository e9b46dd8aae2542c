import java.util.Map;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.StreamsConfig;

/** Counts numbers by their last digit, through a repartition topic and a store. It writes each step as `DIGIT:COUNT`. */
public final class Counter {
  public static void main(String[] args) {
    StreamsBuilder builder = new StreamsBuilder();
    builder.<String, String>stream(args[1])
        .groupBy((key, value) -> value.substring(value.length() - 1))
        .count()
        .toStream()
        .mapValues((digit, count) -> digit + ":" + count)
        .to(args[2]);
    StreamsConfig config = new StreamsConfig(Map.of(
        "bootstrap.servers", args[0], "application.id", "counter", "state.dir", args[3],
        "processing.guarantee", "exactly_once_v2", "statestore.cache.max.bytes", 0,
        "default.key.serde", Serdes.StringSerde.class, "default.value.serde", Serdes.StringSerde.class,
        // The next process need not wait for the session of this one to end.
        "group.instance.id", "counter"));
    new KafkaStreams(builder.build(), config).start();
  }
}
