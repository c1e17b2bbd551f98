<?xml version="1.0" encoding="UTF-8"?>
<!-- Avro's Java library, in a version that takes a hyphen in a namespace. writer.ts copies its jars into a folder. -->
<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <groupId>isthmus</groupId>
  <artifactId>avro-writer</artifactId>
  <version>1</version>

  <dependencies>
    <dependency>
      <groupId>org.apache.avro</groupId>
      <artifactId>avro</artifactId>
      <version>1.12.2</version>
    </dependency>
  </dependencies>
</project>
