package demo;

import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.nio.charset.StandardCharsets;
import java.util.*;
import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.SpringBootApplication;
import org.springframework.cloud.loadbalancer.annotation.LoadBalancerClient;
import org.springframework.cloud.openfeign.EnableFeignClients;
import org.springframework.cloud.openfeign.FeignClient;
import org.springframework.http.ResponseEntity;
import org.springframework.web.bind.annotation.*;

/**
 * The Spring Cloud service `inventory`, with a Feign client of fenbu's service `order`. Reads one item per line from
 * standard input, buys it, and answers with a line that starts with "= ". For a number, it asks for the next id.
 */
@SpringBootApplication
@EnableFeignClients
@LoadBalancerClient(name = "order", configuration = WeightedSuppliers.class)
@RestController
public class SpringPeer {
  /** fenbu's HTTP endpoint takes the arguments of a method as a JSON array. */
  @FeignClient("order")
  interface OrderService {
    @PostMapping(value = "/order/buy", consumes = "application/json")
    Map<String, Object> buy(@RequestBody List<Object> arguments);

    @PostMapping(value = "/order/nextId", consumes = "application/json")
    Long nextId(@RequestBody List<Long> arguments);
  }

  @GetMapping("/id/{id}")
  long id(@PathVariable("id") long id) {
    return id;
  }

  @GetMapping("/stock/{item}")
  Map<String, Object> stock(
      @PathVariable("item") String item, @RequestHeader(value = "tenant", defaultValue = "") String tenant) {
    return Map.of("item", item, "left", 7, "tenant", tenant);
  }

  @PostMapping("/status/{status}")
  ResponseEntity<String> status(@PathVariable("status") int status, @RequestBody String body) {
    return ResponseEntity.status(status).body(body);
  }

  public static void main(String[] args) throws Exception {
    OrderService orderService = SpringApplication.run(SpringPeer.class, args).getBean(OrderService.class);
    System.out.println("= ready");
    BufferedReader input = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
    for (String item; (item = input.readLine()) != null; ) {
      try {
        boolean isId = item.matches("\\d+");
        Object answer = isId ? orderService.nextId(List.of(Long.valueOf(item))) : orderService.buy(List.of(item));
        System.out.println("= " + answer);
      } catch (RuntimeException error) {
        System.out.println("= threw " + error.toString().replace('\n', ' '));
      }
    }
    Runtime.getRuntime().halt(0);
  }
}
