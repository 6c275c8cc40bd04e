/** Crash MODE: fails in one way, so that tests can read what the runtime prints. */
public class Crash {
    static void apply(String mode) {
        if (mode.equals("thread")) java.util.List.of().get(1);
        throw new AssertionError("no term");
    }

    public static void main(String[] arguments) {
        if (!arguments[0].equals("handled")) {
            new Thread(() -> apply(arguments[0]), "sync").start();
            return;
        }
        try {
            apply("assert");
        } catch (AssertionError error) {
            error.printStackTrace();
        }
    }
}
