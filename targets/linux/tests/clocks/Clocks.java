/** Answers every line with what it was shown when it began, and what its clocks show now. */
class Clocks {
    public static void main(String[] arguments) throws java.io.IOException {
        long began = wall();
        var lines = new java.io.BufferedReader(new java.io.InputStreamReader(System.in));
        while (lines.readLine() != null) {
            System.out.println(began + " " + wall() + " " + System.nanoTime());
        }
    }

    private static long wall() {
        var now = java.time.Instant.now();
        return now.getEpochSecond() * 1_000_000_000L + now.getNano();
    }
}
