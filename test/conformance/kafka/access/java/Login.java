import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import java.io.StringReader;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import java.util.concurrent.Future;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/** The Java client at a secured listener; see ../attempts.ts. */
public class Login {
  public static void main(String[] args) throws Exception {
    var json = new ObjectMapper();
    for (JsonNode attempt : json.readTree(args[0])) {
      String outcome;
      try {
        var settings = new Properties();
        settings.load(new StringReader(attempt.get("properties").asText()));
        String topic = attempt.get("topic").asText();
        outcome = attempt.has("renewals") ? load(settings, topic, attempt.get("renewals").asInt()) : once(settings, topic);
      } catch (Exception error) {
        outcome = error + " " + error.getCause();
      }
      System.out.println(json.writeValueAsString(Map.of("outcome", outcome)));
    }
    System.exit(0);
  }

  static KafkaProducer<String, String> producer(Properties settings) {
    return new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer());
  }

  static KafkaConsumer<String, String> consumer(Properties settings, String topic) {
    settings.putAll(Map.of("group.id", topic, "auto.offset.reset", "earliest", "fetch.max.wait.ms", "100"));
    var consumer = new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer());
    consumer.subscribe(List.of(topic));
    return consumer;
  }

  static String once(Properties settings, String topic) throws Exception {
    try (var producer = producer(settings)) {
      producer.send(new ProducerRecord<>(topic, topic)).get();
    }
    try (var consumer = consumer(settings, topic)) {
      String value = consumer.poll(Duration.ofSeconds(30)).iterator().next().value();
      consumer.commitSync();
      return value;
    }
  }

  /** Writes and reads numbered records, until the producer has logged in again so many times. */
  static String load(Properties settings, String topic, int renewals) throws Exception {
    settings.put("batch.size", "512");
    try (var producer = producer(settings); var consumer = consumer(settings, topic)) {
      int sent = 0;
      int read = 0;
      while (count(producer, "successful-reauthentication-total") < renewals) {
        var sends = new ArrayList<Future<?>>();
        for (int i = 0; i < 200; i++) sends.add(producer.send(new ProducerRecord<>(topic, "" + sent++)));
        for (var record : consumer.poll(Duration.ofMillis(5))) {
          if (!record.value().equals("" + read++)) return "record " + record.value() + " is out of order";
        }
        for (var send : sends) send.get();
      }
      for (int i = 0; i < 300 && read < sent; i++) read += consumer.poll(Duration.ofMillis(100)).count();
      if (read != sent) return read + " of " + sent + " records were read";
      return count(producer, "failed-reauthentication-total") == 0 ? topic : "a login has failed";
    }
  }

  static double count(KafkaProducer<?, ?> producer, String name) {
    var metrics = producer.metrics().values().stream().filter(each -> each.metricName().name().equals(name));
    return (Double) metrics.findFirst().orElseThrow().metricValue();
  }
}
