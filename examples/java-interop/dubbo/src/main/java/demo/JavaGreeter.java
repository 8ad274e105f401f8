package demo;

import java.math.BigDecimal;
import java.util.*;
import org.apache.dubbo.rpc.RpcContext;

public class JavaGreeter implements Greeter {
  private final String label;

  JavaGreeter(String label) {
    this.label = label;
  }

  public String hello(String name) {
    return label + " greets " + name;
  }

  public String hello(String name, int times) {
    return name.repeat(times);
  }

  public long add(int left, long right) {
    return left + right;
  }

  public BigDecimal twice(BigDecimal amount) {
    return amount.add(amount);
  }

  public Sample sample() {
    return Sample.filled();
  }

  public String describe(Sample sample) {
    return sample.toString();
  }

  public List<User> rename(List<User> users, User model) {
    for (User user : users) user.name = model.name;
    return users;
  }

  public String attachment(String key) {
    return RpcContext.getContext().getAttachment(key);
  }

  public void fail(String message) {
    throw new IllegalStateException(message, new IllegalArgumentException("the cause"));
  }

  public void sleep(int ms) {
    try {
      Thread.sleep(ms);
    } catch (InterruptedException interrupted) {
      Thread.currentThread().interrupt();
    }
  }

  public Values values() {
    return Values.filled();
  }

  public String describeValues(Values values) {
    return values.toString();
  }

  public String describeContainers(Containers.Page<Long> page, Containers.Result result, Containers others) {
    return Containers.describe(page) + " " + Containers.describe(result) + " " + others;
  }

  public String describePrices(List<Double> prices) {
    return Containers.describe(prices);
  }

  public String lane() {
    return RpcContext.getContext().getInvocation().getAttachment("dubbo.tag");
  }

  public Object immutable() {
    return Map.of("field", List.of(Set.of(1)));
  }

  public Object cycle() {
    Map<String, Object> map = new HashMap<>();
    map.put("field", new ArrayList<>(List.of(map)));
    return map;
  }
}
