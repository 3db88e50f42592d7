import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Logs the same exception for each request id among the arguments, and then a last line. */
public class Orders {
    private static final Logger LOG = LoggerFactory.getLogger("shop.Orders");

    public static void main(String[] requestIds) {
        for (String requestId : requestIds) {
            try {
                filter(20);
            } catch (IllegalStateException error) {
                LOG.error("order failed request_id={}", requestId, error);
            }
        }
        LOG.info("stopped");
    }

    private static void filter(int remaining) {
        if (remaining == 0) {
            reserve();
        } else {
            filter(remaining - 1);
        }
    }

    private static void reserve() {
        throw new IllegalStateException("no stock");
    }
}
