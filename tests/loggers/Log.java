import ch.qos.logback.classic.Level;
import ch.qos.logback.classic.Logger;
import ch.qos.logback.classic.LoggerContext;
import ch.qos.logback.classic.PatternLayout;
import ch.qos.logback.classic.encoder.PatternLayoutEncoder;
import ch.qos.logback.classic.pattern.ThrowableProxyConverter;
import ch.qos.logback.classic.spi.ILoggingEvent;
import ch.qos.logback.classic.spi.IThrowableProxy;
import ch.qos.logback.core.FileAppender;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import org.slf4j.LoggerFactory;
import org.slf4j.MDC;

/**
 * Logs events with logback. The arguments are pairs of a file and its pattern. Each event on stdin
 * is five fields that end with NUL: level, request id, message, failure and cause.
 */
public class Log {
    private static final String[] LOGGERS = {
        "com.example.shop.Orders", "org.example.payments.gateway.internal.RetryingClient", "db",
    };

    public static void main(String[] arguments) throws IOException {
        LoggerContext context = (LoggerContext) LoggerFactory.getILoggerFactory();
        context.reset();
        PatternLayout.DEFAULT_CONVERTER_MAP.put("wEx", SpacedTrace.class.getName());
        for (int at = 0; at < arguments.length; at += 2) {
            addFile(context, arguments[at], arguments[at + 1]);
        }
        String input = new String(System.in.readAllBytes(), StandardCharsets.UTF_8);
        String[] fields = input.split("\0", -1);
        for (int at = 0; at + 5 < fields.length; at += 5) {
            Thread.currentThread().setName(at % 7 == 0 ? "main" : "http-nio-8080-exec-" + at % 7);
            MDC.put("request_id", fields[at + 1]);
            int level = Level.toLocationAwareLoggerInteger(Level.toLevel(fields[at]));
            Throwable error = fields[at + 3].isEmpty() ? null : error(fields[at + 3], fields[at + 4]);
            Logger logger = context.getLogger(LOGGERS[at % LOGGERS.length]);
            logger.log(null, Logger.FQCN, level, fields[at + 2], null, error);
        }
        context.stop();
    }

    private static Throwable error(String failure, String cause) {
        Throwable error = new IllegalStateException(failure, new IOException(cause));
        error.addSuppressed(new IOException("stream closed"));
        return error;
    }

    private static void addFile(LoggerContext context, String file, String pattern) {
        PatternLayoutEncoder encoder = new PatternLayoutEncoder();
        encoder.setContext(context);
        encoder.setCharset(StandardCharsets.UTF_8);
        encoder.setPattern(pattern);
        encoder.start();
        FileAppender<ILoggingEvent> appender = new FileAppender<>();
        appender.setContext(context);
        appender.setFile(file);
        appender.setEncoder(encoder);
        appender.start();
        context.getLogger(Logger.ROOT_LOGGER_NAME).addAppender(appender);
    }

    /** Spring Boot's %wEx puts an empty line before and after a stack trace. */
    public static class SpacedTrace extends ThrowableProxyConverter {
        @Override
        protected String throwableProxyToString(IThrowableProxy error) {
            return "\n" + super.throwableProxyToString(error) + "\n";
        }
    }
}
