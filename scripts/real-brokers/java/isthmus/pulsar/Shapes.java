package isthmus.pulsar;

import com.fasterxml.jackson.core.JsonProcessingException;
import java.nio.charset.StandardCharsets;
import java.util.HexFormat;
import org.apache.pulsar.client.api.v5.schema.Schema;

/** The kinds of values in tests, and how to create them from arguments. */
final class Shapes {
    /** A record of the JSON schema. */
    public static class Item {
        public String text;
        public Integer number;
    }

    /** A compatible change: one more field. */
    public static class WiderItem {
        public String text;
        public Integer number;
        public String more;
    }

    /** An incompatible change: a field has another type. */
    public static class OtherItem {
        public String text;
        public String number;
    }

    private Shapes() {}

    @SuppressWarnings("unchecked")
    static Schema<Object> schema(String kind) {
        return (Schema<Object>) (Schema<?>) switch (kind) {
            case "bytes" -> Schema.bytes();
            case "string" -> Schema.string();
            case "json" -> Schema.json(Item.class);
            case "jsonWider" -> Schema.json(WiderItem.class);
            case "jsonOther" -> Schema.json(OtherItem.class);
            case "auto" -> Schema.autoConsume();
            default -> throw new IllegalArgumentException("no schema " + kind);
        };
    }

    /** A value from {@code hex}, otherwise from {@code text}, which is JSON for a JSON schema. */
    static Object value(String kind, Args args) throws JsonProcessingException {
        if (args.has("hex")) {
            return HexFormat.of().parseHex(args.text("hex"));
        }
        String text = args.text("text");
        return switch (kind) {
            case "bytes" -> text.getBytes(StandardCharsets.UTF_8);
            case "string" -> text;
            case "json" -> Main.JSON.readValue(text, Item.class);
            case "jsonWider" -> Main.JSON.readValue(text, WiderItem.class);
            case "jsonOther" -> Main.JSON.readValue(text, OtherItem.class);
            default -> throw new IllegalArgumentException("no values of schema " + kind);
        };
    }
}
