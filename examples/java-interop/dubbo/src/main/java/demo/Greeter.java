package demo;

import java.math.BigDecimal;
import java.util.List;

/** A plain interface that Java and fenbu both provide and call. */
public interface Greeter {
  String hello(String name);

  String hello(String name, int times);

  long add(int left, long right);

  BigDecimal twice(BigDecimal amount);

  Sample sample();

  /** Returns the fields of a sample as text, which shows how the provider decoded them. */
  String describe(Sample sample);

  List<User> rename(List<User> users, User model);

  String attachment(String key);

  void fail(String message);

  void sleep(int ms);

  Values values();

  String describeValues(Values values);

  /** Returns the classes and contents of its arguments as text. */
  String describeContainers(Containers.Page<Long> page, Containers.Result result, Containers others);

  String describePrices(List<Double> prices);

  /** Returns the attachment `dubbo.tag`. */
  String lane();

  /** Returns collections of `List.of`, `Set.of` and `Map.of`. */
  Object immutable();

  /** Returns a map that contains itself. */
  Object cycle();
}
