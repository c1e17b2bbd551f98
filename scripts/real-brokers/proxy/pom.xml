<?xml version="1.0" encoding="UTF-8"?>
<!--
  The Pulsar proxy of the test deployments. It has a class path of its own, because it is older than the brokers. java.ts copies
  its jars when the first proxy is started.
-->
<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <groupId>isthmus</groupId>
  <artifactId>live-proxy</artifactId>
  <version>1</version>
  <packaging>pom</packaging>

  <dependencies>
    <dependency>
      <groupId>org.apache.pulsar</groupId>
      <artifactId>pulsar-proxy</artifactId>
      <version>4.0.8</version>
      <!-- The proxy uses no metadata store here, and takes its telemetry from the jars of the brokers. -->
      <exclusions>
        <exclusion><groupId>org.apache.pulsar</groupId><artifactId>pulsar-opentelemetry</artifactId></exclusion>
        <exclusion><groupId>org.apache.pulsar</groupId><artifactId>jetcd-core-shaded</artifactId></exclusion>
        <exclusion><groupId>io.opentelemetry</groupId><artifactId>*</artifactId></exclusion>
        <exclusion><groupId>io.streamnative.oxia</groupId><artifactId>*</artifactId></exclusion>
        <exclusion><groupId>io.github.oxia-db</groupId><artifactId>*</artifactId></exclusion>
        <exclusion><groupId>io.grpc</groupId><artifactId>*</artifactId></exclusion>
        <exclusion><groupId>org.rocksdb</groupId><artifactId>*</artifactId></exclusion>
        <exclusion><groupId>io.netty</groupId><artifactId>netty-resolver-dns-native-macos</artifactId></exclusion>
      </exclusions>
    </dependency>
  </dependencies>
</project>
