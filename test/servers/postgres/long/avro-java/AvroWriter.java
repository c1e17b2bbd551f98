import com.fasterxml.jackson.databind.ObjectMapper;
import java.io.ByteArrayOutputStream;
import java.util.HexFormat;
import org.apache.avro.Schema;
import org.apache.avro.generic.*;
import org.apache.avro.io.*;

/** Reads JSON with lists of schemas and of values. Prints the bytes of each value under the last schema, in hexadecimal. */
public class AvroWriter {
  public static void main(String[] args) throws Exception {
    var input = new ObjectMapper().readTree(System.in);
    // A registry does not check defaults either, unless it is configured to.
    var parser = new Schema.Parser().setValidateDefaults(false);
    Schema schema = null;
    for (var text : input.get("schemas")) schema = parser.parse(text.toString());

    for (var json : input.get("values")) {
      var value = new GenericDatumReader<>(schema).read(null, DecoderFactory.get().jsonDecoder(schema, json.toString()));
      var bytes = new ByteArrayOutputStream();
      new GenericDatumWriter<>(schema).write(value, EncoderFactory.get().directBinaryEncoder(bytes, null));
      System.out.println(HexFormat.of().formatHex(bytes.toByteArray()));
    }
  }
}
