package demo;

import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.SpringBootApplication;
import org.springframework.cloud.netflix.eureka.server.EnableEurekaServer;

/** A Eureka server. It ends when its standard input does. */
@SpringBootApplication
@EnableEurekaServer
public class EurekaServer {
  public static void main(String[] args) throws Exception {
    SpringApplication.run(EurekaServer.class, args);
    System.out.println("= ready");
    System.in.readAllBytes();
    Runtime.getRuntime().halt(0);
  }
}
