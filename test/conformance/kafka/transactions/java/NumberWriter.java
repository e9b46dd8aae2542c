import java.util.HashMap;
import java.util.Map;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringSerializer;

/** See ../compressed-topics.ts. */
public final class NumberWriter {
  public static void main(String[] args) throws Exception {
    Thread input = new Thread(() -> new java.util.Scanner(System.in).hasNextLine());
    input.setDaemon(true);
    input.start();
    String topic = args[1];
    boolean isTransactional = args[3].equals("transactional");
    var settings = new HashMap<String, Object>(
        Map.of("bootstrap.servers", args[0], "compression.type", args[2], "enable.idempotence", true, "linger.ms", 0));
    if (isTransactional) settings.put("transactional.id", topic);
    int count = 0;
    try (var producer = new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer())) {
      if (isTransactional) producer.initTransactions();
      for (int round = 1; input.isAlive(); round++) {
        if (isTransactional) producer.beginTransaction();
        for (int number = count; number < count + 60; number++) {
          producer.send(new ProducerRecord<>(topic, number % 3, "k".repeat(2000), "" + number), (stored, error) -> {
            if (error == null) return;
            error.printStackTrace();
            Runtime.getRuntime().halt(1);
          });
          Thread.sleep(2);
        }
        if (isTransactional && round % 4 == 0) {
          producer.flush();
          producer.abortTransaction();
          continue;
        }
        if (isTransactional) producer.commitTransaction();
        count += 60;
      }
    }
    System.out.println(count);
  }
}
