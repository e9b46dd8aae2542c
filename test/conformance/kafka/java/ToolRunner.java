import java.nio.charset.StandardCharsets;
import java.util.Arrays;
import java.util.Base64;
import java.util.Scanner;

/** Each line of its input is a main class and its arguments. It answers with the exit code and all output, in base64. */
public class ToolRunner {
  public static void main(String[] args) throws Exception {
    for (Scanner lines = new Scanner(System.in); lines.hasNextLine(); ) {
      String[] words = lines.nextLine().split(" ");
      var finished = MainClass.run(words[0], "", Arrays.copyOfRange(words, 1, words.length));
      byte[] said = (finished.output() + finished.complaints()).getBytes(StandardCharsets.UTF_8);
      System.out.println(finished.code() + " " + Base64.getEncoder().encodeToString(said));
    }
  }
}
