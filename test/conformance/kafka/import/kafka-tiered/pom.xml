<!-- A Kafka that interrupts a read of its remote store when the fetch's own wait ends. Nothing is built here. -->
<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <groupId>varve.conformance</groupId>
  <artifactId>kafka-tiered</artifactId>
  <version>3.7.0</version>
  <packaging>pom</packaging>
  <dependencies>
    <dependency>
      <groupId>org.apache.kafka</groupId>
      <artifactId>kafka_2.13</artifactId>
      <version>3.7.0</version>
    </dependency>
    <!-- It has LocalTieredStorage, a remote store in a folder. -->
    <dependency>
      <groupId>org.apache.kafka</groupId>
      <artifactId>kafka-storage</artifactId>
      <version>3.7.0</version>
      <classifier>test</classifier>
    </dependency>
    <!-- Its line "Kafka Server started" is waited for. -->
    <dependency>
      <groupId>org.slf4j</groupId>
      <artifactId>slf4j-simple</artifactId>
      <version>1.7.36</version>
    </dependency>
  </dependencies>
</project>
