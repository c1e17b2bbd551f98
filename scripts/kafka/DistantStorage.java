import java.io.*;
import java.nio.file.*;
import java.util.*;
import java.util.concurrent.ConcurrentHashMap;
import org.apache.kafka.server.log.remote.storage.*;

/** Tiered storage whose reads are slow. It keeps the segments in memory, and has no transactions. */
public class DistantStorage implements RemoteStorageManager {
  static final int READ_MS = 300;

  record Segment(byte[] log, byte[] offsets, byte[] times) {}

  final Map<RemoteLogSegmentId, Segment> segments = new ConcurrentHashMap<>();

  public Optional<RemoteLogSegmentMetadata.CustomMetadata> copyLogSegmentData(
      RemoteLogSegmentMetadata about, LogSegmentData files) {
    var segment = new Segment(bytesOf(files.logSegment()), bytesOf(files.offsetIndex()), bytesOf(files.timeIndex()));
    segments.put(about.remoteLogSegmentId(), segment);
    return Optional.empty();
  }

  public InputStream fetchLogSegment(RemoteLogSegmentMetadata about, int from) {
    return fetchLogSegment(about, from, about.segmentSizeInBytes() - 1);
  }

  public InputStream fetchLogSegment(RemoteLogSegmentMetadata about, int from, int to) {
    try {
      Thread.sleep(READ_MS);
    } catch (InterruptedException cause) {
      throw new IllegalStateException("the broker has cancelled the read", cause);
    }
    return new ByteArrayInputStream(Arrays.copyOfRange(segments.get(about.remoteLogSegmentId()).log, from, to + 1));
  }

  public InputStream fetchIndex(RemoteLogSegmentMetadata about, IndexType type) {
    var segment = segments.get(about.remoteLogSegmentId());
    if (type == IndexType.OFFSET) return new ByteArrayInputStream(segment.offsets);
    return type == IndexType.TIMESTAMP ? new ByteArrayInputStream(segment.times) : InputStream.nullInputStream();
  }

  public void deleteLogSegmentData(RemoteLogSegmentMetadata about) {
    segments.remove(about.remoteLogSegmentId());
  }

  public void configure(Map<String, ?> settings) {}

  public void close() {}

  static byte[] bytesOf(Path file) {
    try {
      return Files.readAllBytes(file);
    } catch (IOException cause) {
      throw new UncheckedIOException(cause);
    }
  }
}
