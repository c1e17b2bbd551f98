<?xml version="1.0" encoding="UTF-8"?>
<!-- A broker of Pulsar 4.0 with its Java client, for the tests of moves. java.ts copies the jars when they are first needed. -->
<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <groupId>isthmus</groupId>
  <artifactId>live-pulsar-4</artifactId>
  <version>1</version>
  <packaging>pom</packaging>

  <!-- Not every repository has this module in 4.0.8. It only reports metrics. -->
  <dependencyManagement>
    <dependencies>
      <dependency>
        <groupId>org.apache.pulsar</groupId>
        <artifactId>pulsar-opentelemetry</artifactId>
        <version>4.0.7</version>
      </dependency>
    </dependencies>
  </dependencyManagement>

  <dependencies>
    <dependency>
      <groupId>org.apache.pulsar</groupId>
      <artifactId>pulsar-broker</artifactId>
      <version>4.0.8</version>
      <!-- A standalone broker does not use these. -->
      <exclusions>
        <exclusion><groupId>org.apache.pulsar</groupId><artifactId>jetcd-core-shaded</artifactId></exclusion>
        <exclusion><groupId>io.etcd</groupId><artifactId>*</artifactId></exclusion>
        <exclusion><groupId>io.netty</groupId><artifactId>netty-resolver-dns-native-macos</artifactId></exclusion>
      </exclusions>
    </dependency>
  </dependencies>
</project>
