<!-- MirrorMaker 2. All that it needs besides is among the jars of `bench/peers/kafka/pom.xml`. Nothing is built here. -->
<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <groupId>varve.conformance</groupId>
  <artifactId>mirror-maker</artifactId>
  <version>4.4.0</version>
  <packaging>pom</packaging>
  <dependencies>
    <dependency>
      <groupId>org.apache.kafka</groupId>
      <artifactId>connect-mirror</artifactId>
      <version>4.4.0</version>
    </dependency>
    <dependency>
      <groupId>org.apache.kafka</groupId>
      <artifactId>connect-mirror-client</artifactId>
      <version>4.4.0</version>
    </dependency>
  </dependencies>
</project>
