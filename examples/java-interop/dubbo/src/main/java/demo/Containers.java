package demo;

import java.io.Serializable;
import java.util.*;
import java.util.concurrent.*;
import java.util.stream.*;

/** Subclasses of collections, and the less common collections of the JDK. */
public class Containers implements Serializable {
  public static class Page<E> extends ArrayList<E> {}

  public static class Result extends HashMap<String, Object> {}

  public Page<Long> page;
  public Result result;
  public Stack<Long> stack;
  public PriorityQueue<Long> heap;
  public CopyOnWriteArraySet<Long> set;
  public LinkedBlockingQueue<Long> queue;
  public ConcurrentNavigableMap<String, Long> sorted;
  public List<Double> prices;

  /** Names the class of a collection and that of each element. */
  static String describe(Object container) {
    Collection<?> items = container instanceof Map<?, ?> map ? map.values() : (Collection<?>) container;
    return items.stream()
        .map(item -> item.getClass().getSimpleName() + ":" + item)
        .collect(Collectors.joining(",", container.getClass().getSimpleName() + "(", ")"));
  }

  @Override
  public String toString() {
    return Stream.of(page, result, stack, heap, set, queue, sorted, prices)
        .filter(Objects::nonNull)
        .map(Containers::describe)
        .collect(Collectors.joining(" "));
  }
}
