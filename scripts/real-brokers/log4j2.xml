<?xml version="1.0" encoding="UTF-8"?>
<!-- The logging of the brokers and of the Java clients: to the error stream, since the clients answer on the other. -->
<Configuration status="WARN" shutdownHook="disable">
  <Appenders>
    <Console name="err" target="SYSTEM_ERR">
      <PatternLayout pattern="%d{HH:mm:ss.SSS} %-5level %c{1} - %msg %X%n%throwable{12}"/>
    </Console>
  </Appenders>
  <Loggers>
    <Logger name="org.apache.pulsar.broker.service" level="INFO"/>
    <Root level="WARN">
      <AppenderRef ref="err"/>
    </Root>
  </Loggers>
</Configuration>
