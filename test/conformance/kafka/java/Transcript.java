import com.fasterxml.jackson.databind.ObjectMapper;
import java.lang.reflect.InvocationTargetException;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;

/** Reads commands as JSON, each a main class with its arguments. Runs them, and prints what became of each as JSON. */
final class Transcript {
  public static void main(String[] ignored) throws Exception {
    ObjectMapper json = new ObjectMapper();
    List<MainClass.Finished> all = new ArrayList<>();
    for (String[] command : json.readValue(System.in, String[][].class)) {
      try {
        all.add(MainClass.run(command[0], "", Arrays.copyOfRange(command, 1, command.length)));
      } catch (InvocationTargetException thrown) {
        all.add(new MainClass.Finished(1, "", thrown.getCause().toString()));
      }
      // A broker answers a change before it has applied it itself.
      Thread.sleep(100);
    }
    System.out.println(json.writeValueAsString(all));
    System.exit(0);
  }
}
