package demo;

import java.io.Serializable;
import java.math.BigDecimal;
import java.math.BigInteger;
import java.time.Instant;
import java.time.LocalDate;
import java.time.LocalDateTime;
import java.time.LocalTime;
import java.util.*;

/** One field of each mapped type. */
public class Sample implements Serializable {
  public boolean flag;
  public byte tiny;
  public short small;
  public int count;
  public long id;
  // Boxed, because hessian-lite 4.0.3 corrupts an object when it reads a primitive float field.
  public Float ratio;
  public double mass;
  public char letter;
  public String text;
  public Long absent;
  public BigDecimal price;
  public BigInteger huge;
  public Date date;
  public java.sql.Timestamp stamp;
  public Instant instant;
  public LocalDate day;
  public LocalTime time;
  public LocalDateTime moment;
  public UUID uuid;
  public byte[] bytes;
  public int[] numbers;
  public String[] names;
  public List<User> users;
  public List<String> fixed;
  public Set<Long> ids;
  public Map<Long, User> byId;

  static Sample filled() {
    Sample s = new Sample();
    s.flag = true;
    s.tiny = -7;
    s.small = 300;
    s.count = -70000;
    s.id = 9007199254740993L;
    s.ratio = 1.5f;
    s.mass = 12.345;
    s.letter = '键';
    s.text = "HHKB键盘😀";
    s.price = new BigDecimal("1980.10");
    s.huge = new BigInteger("-123456789012345678901234567890");
    s.date = new Date(1700000000123L);
    s.stamp = new java.sql.Timestamp(1700000040000L);
    s.instant = Instant.ofEpochSecond(1700000000L, 123456789);
    s.day = LocalDate.of(2024, 2, 29);
    s.time = LocalTime.of(8, 5, 0);
    s.moment = LocalDateTime.of(2024, 2, 29, 8, 5, 1, 120000000);
    s.uuid = UUID.fromString("f81d4fae-7dec-11d0-a765-00a0c91e6bf6");
    s.bytes = new byte[] {0, -1, 2};
    s.numbers = new int[] {1, 2};
    s.names = new String[] {"a", null};
    User user = User.of(1, "Li", User.Role.ADMIN);
    s.users = new ArrayList<>(List.of(user, user));
    s.fixed = Collections.unmodifiableList(Arrays.asList("x", "y"));
    s.ids = new HashSet<>(List.of(5L));
    s.byId = new HashMap<>(Map.of(1L, user));
    return s;
  }

  @Override
  public String toString() {
    long idSum = ids.stream().mapToLong(Long::longValue).sum();
    return Arrays.deepToString(new Object[] {
      flag, tiny, small, count, id, ratio, mass, letter, text, absent, price, huge, date.getTime(), stamp.getTime(),
      instant, day, time, moment, uuid, bytes, numbers, names, users, fixed, idSum, byId.get(1L)
    });
  }
}
