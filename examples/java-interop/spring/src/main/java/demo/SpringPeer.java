package demo;

import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.nio.charset.StandardCharsets;
import java.util.*;
import java.util.concurrent.*;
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
 * For `load`, it makes many calls at once.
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

  /** Makes 96 calls on 8 threads, and counts them by the first key of the answer. */
  static Map<String, Integer> load(OrderService orderService) throws InterruptedException {
    ExecutorService threads = Executors.newFixedThreadPool(8);
    Callable<String> call = () -> orderService.buy(List.of("load")).keySet().iterator().next();
    Map<String, Integer> counts = new TreeMap<>();
    for (Future<String> answer : threads.invokeAll(Collections.nCopies(96, call))) {
      try {
        counts.merge(answer.get(), 1, Integer::sum);
      } catch (ExecutionException error) {
        counts.merge(error.getCause().getClass().getSimpleName(), 1, Integer::sum);
      }
    }
    threads.shutdown();
    return counts;
  }

  public static void main(String[] args) throws Exception {
    OrderService orderService = SpringApplication.run(SpringPeer.class, args).getBean(OrderService.class);
    System.out.println("= ready");
    BufferedReader input = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
    for (String item; (item = input.readLine()) != null; ) {
      try {
        boolean isId = item.matches("\\d+");
        Object answer =
            isId ? orderService.nextId(List.of(Long.valueOf(item)))
            : item.equals("load") ? load(orderService)
            : orderService.buy(List.of(item));
        System.out.println("= " + answer);
      } catch (RuntimeException error) {
        System.out.println("= threw " + error.toString().replace('\n', ' '));
      }
    }
    Runtime.getRuntime().halt(0);
  }
}
