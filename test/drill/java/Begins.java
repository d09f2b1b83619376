// Each number in the input starts that many transactions side by side. Each of them prints how it has ended.
import java.util.Scanner;

public class Begins {
    public static void main(String[] args) {
        Order.connect("orders");
        for (var input = new Scanner(System.in); input.hasNextInt(); ) {
            for (int left = input.nextInt(); left > 0; left--) new Thread(Begins::order).start();
            System.out.println("done started");
        }
        System.exit(0);
    }

    static void order() {
        try {
            Order.run(3_600_000, () -> null);
            System.out.println("ended success");
        } catch (Throwable e) {
            System.out.println("ended error");
        }
    }
}
