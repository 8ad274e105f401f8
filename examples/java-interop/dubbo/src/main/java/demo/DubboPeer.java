package demo;

import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.math.BigDecimal;
import java.nio.charset.StandardCharsets;
import java.util.*;
import java.util.concurrent.*;
import org.apache.dubbo.common.Version;
import org.apache.dubbo.config.*;
import org.apache.dubbo.config.bootstrap.DubboBootstrap;
import org.apache.dubbo.rpc.RpcContext;
import org.apache.dubbo.rpc.RpcException;

/**
 * Provides Greeter, and calls other providers on command. Arguments: registry address, Triple port, dubbo:// port.
 * Reads one command per line from standard input, and answers with a line that starts with "= ". The system properties
 * `peer.group` and `peer.mode` set the registry group and the register mode. `peer.token`, `peer.tag` and `peer.threads`
 * set the token, tag and thread pool of the providers.
 * It uses only API that Dubbo 2.7, 3.2 and 3.3 share.
 */
public class DubboPeer {
  private static final Map<String, Object> REFERENCES = new HashMap<>();
  private static RegistryConfig registry;

  public static void main(String[] args) throws Exception {
    ApplicationConfig application = new ApplicationConfig("java-peer");
    application.setQosEnable(false);
    registry = new RegistryConfig(args[0].contains("://") ? args[0] : "zookeeper://" + args[0]);
    if (System.getProperty("peer.mode") != null) System.setProperty("dubbo.application.register-mode", System.getProperty("peer.mode"));
    registry.setTimeout(60_000);
    registry.setGroup(System.getProperty("peer.group"));
    ProtocolConfig classic = new ProtocolConfig("dubbo", Integer.parseInt(args[2]));
    // Dubbo 2.7 has no Triple.
    boolean hasTriple = !Version.getVersion().startsWith("2.");
    ProtocolConfig triple = hasTriple ? new ProtocolConfig("tri", Integer.parseInt(args[1])) : classic;
    for (ProtocolConfig protocol : List.of(triple, classic)) protocol.setThreads(Integer.getInteger("peer.threads"));
    DubboBootstrap.getInstance()
        .application(application)
        .registry(registry)
        .protocols(hasTriple ? List.of(triple, classic) : List.of(classic))
        .service(greeter(triple, null, null))
        .service(greeter(triple, "blue", "2.0"))
        .service(greeter(classic, "classic", "1.0.0"))
        .start();
    System.out.println("= ready");
    BufferedReader input = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
    for (String line; (line = input.readLine()) != null; ) {
      try {
        System.out.println("= " + run(line.split(" ")));
      } catch (RuntimeException error) {
        System.out.println("= threw " + error.toString().replace('\n', ' '));
      }
    }
    Runtime.getRuntime().halt(0);
  }

  /** `buy <item>`, or `<method> <group>[:<version>] [argument]` for a Greeter. */
  private static Object run(String[] words) {
    if (words[0].equals("buy")) {
      OrderService orderService = reference(OrderService.class, null);
      return orderService.buy(words[1]);
    }
    Greeter greeter = reference(Greeter.class, words[1]);
    switch (words[0]) {
      case "hello": return greeter.hello(words[2]);
      case "repeat": return greeter.hello(words[2], 3);
      case "add": return greeter.add(2, Long.parseLong(words[2]));
      case "twice": return greeter.twice(new BigDecimal(words[2]));
      case "sample": return greeter.sample();
      case "describe": return greeter.describe(Sample.filled());
      case "rename": return greeter.rename(Sample.filled().users, User.of(2, words[2], null)).get(0).toString();
      case "values": return greeter.values();
      case "describeValues": return greeter.describeValues(Values.filled());
      case "cycle": return greeter.cycle();
      case "long": return greeter.hello("x".repeat(Integer.parseInt(words[2])), 1).length();
      case "lane":
        RpcContext.getContext().setAttachment("dubbo.tag", words[2]);
        return greeter.lane();
      case "attachment":
        RpcContext.getContext().setAttachment("tenantId", words[2]);
        return greeter.attachment("tenantId");
      case "fail":
        greeter.fail(words[2]);
        return "no exception";
      case "causes": return causes(greeter, words[2]);
      case "parallel": return parallel(greeter, Integer.parseInt(words[2]));
      case "load": return load(greeter, Integer.parseInt(words[2]));
      default: throw new IllegalArgumentException("unknown command " + words[0]);
    }
  }

  /** Lists the exception that `fail` throws, and its causes. */
  private static List<String> causes(Greeter greeter, String message) {
    List<String> chain = new ArrayList<>();
    try {
      greeter.fail(message);
    } catch (RuntimeException error) {
      for (Throwable next = error; next != null; next = next.getCause()) chain.add(next.toString());
    }
    return chain;
  }

  /** Runs `load` on four threads, and adds up their counts. */
  private static Map<String, Integer> parallel(Greeter greeter, int calls) {
    ExecutorService threads = Executors.newFixedThreadPool(4);
    List<CompletableFuture<Map<String, Integer>>> loads = new ArrayList<>();
    for (int i = 0; i < 4; i++) loads.add(CompletableFuture.supplyAsync(() -> load(greeter, calls), threads));
    threads.shutdown();
    Map<String, Integer> counts = new TreeMap<>();
    for (var load : loads) load.join().forEach((answer, count) -> counts.merge(answer, count, Integer::sum));
    return counts;
  }

  /** Counts the answers. */
  private static Map<String, Integer> load(Greeter greeter, int calls) {
    Map<String, Integer> counts = new TreeMap<>();
    for (int i = 0; i < calls; i++) {
      try {
        counts.merge(greeter.hello("load"), 1, Integer::sum);
      } catch (RpcException error) {
        counts.merge("failed", 1, Integer::sum);
      }
    }
    return counts;
  }

  private static ServiceConfig<Greeter> greeter(ProtocolConfig protocol, String group, String version) {
    ServiceConfig<Greeter> service = new ServiceConfig<>();
    // Dubbo 2.7 keeps one service for each id, which defaults to the interface.
    service.setId("greeter-" + group);
    service.setInterface(Greeter.class);
    service.setRef(new JavaGreeter(group == null ? "java" : group));
    service.setProtocol(protocol);
    service.setGroup(group);
    service.setVersion(version);
    service.setToken(System.getProperty("peer.token"));
    service.setTag(System.getProperty("peer.tag"));
    return service;
  }

  /** The group `by-application` is looked up by application only. */
  private static <T> T reference(Class<T> type, String selector) {
    return type.cast(REFERENCES.computeIfAbsent(type + " " + selector, key -> {
      ReferenceConfig<T> reference = new ReferenceConfig<>();
      reference.setInterface(type);
      reference.setRegistry(registry);
      reference.setTimeout(30_000);
      if (selector != null) {
        String[] parts = selector.split(":");
        reference.setGroup(parts[0]);
        if (parts.length > 1) reference.setVersion(parts[1]);
        if (parts[0].equals("by-application"))
          reference.setParameters(new HashMap<>(Map.of("migration.step", "FORCE_APPLICATION")));
      }
      return reference.get();
    }));
  }
}
